"""The conformance check names each obligation that is broken on purpose in a real example."""

import shutil

import pytest

from huffleraft import conformance
from huffleraft.playground.patching import Patch
from tests.end_to_end.embeddings.cluster import EXAMPLES, Cluster

FAULTS = {
    # Results are carried out backwards, so a client gets its reply before the command is applied.
    "O1": Patch("on_threads", "in self.replica.results():", "in [*self.replica.results()][::-1]:"),
    # A write is reported as durable as soon as it starts.
    "O2": Patch(
        "on_trio",
        "nursery.start_soon(self._write, write)",
        "self.replica.written(write, now()); self.waiting.cancel(); "
        "self.journal.write(write.data, write.replaces); self.recorder.synced(write)",
    ),
    # A step's messages are sent before its write.
    "O3": Patch(
        "with_step",
        "for effect in effects:",
        "for effect in sorted(effects, key=lambda one: isinstance(one, core.Persist)):",
    ),
    # Cancelling a timer makes it expire.
    "O4": Patch("with_step", "self.deadlines.pop(timer, None)", "self.deadlines[timer] = now"),
    # The election timeout is shorter than leader stickiness.
    "O5": Patch(
        "with_step",
        "TIMING.duration(timer, random.uniform)",
        "TIMING.duration(timer, lambda low, _: random.uniform(low / 3, low / 2))",
    ),
    # The incremented boot number is not stored.
    "O6": Patch(
        "with_step",
        "driver.encode_image(disk), replaces",
        "driver.encode_image(__import__('dataclasses').replace(disk, boot=0)), replaces",
    ),
    # The member reports that it halted, and then carries on.
    "O7": Patch("with_step", "self.halted = reason", "print('halted:', reason, flush=True)"),
}


@pytest.mark.parametrize("obligation", FAULTS)
def test_a_fault_still_applies_to_its_example(obligation):
    patch = FAULTS[obligation]
    source = (EXAMPLES / f"{patch.module}.py").read_text("utf-8")

    compile(patch.applied_to(source), patch.module, "exec")


@pytest.mark.full
@pytest.mark.parametrize("obligation", FAULTS)
def test_the_check_names_the_broken_obligation(obligation, tmp_path):
    patch = FAULTS[obligation]
    source = shutil.copytree(EXAMPLES, tmp_path / "source", ignore=shutil.ignore_patterns("__*"))
    file = source / f"{patch.module}.py"
    file.write_text(patch.applied_to(file.read_text("utf-8")), "utf-8")

    with Cluster(tmp_path, patch.module.partition("_")[2], source=source) as cluster:
        leader = cluster.commit(3)
        cluster.kill(leader)
        cluster.commit()
        cluster.start(leader)
        leader = cluster.commit()
        cluster.wait_for(lambda: all(one.notes for one in cluster.running.values()))
        if obligation == "O7":
            cluster.break_disk(leader)
            cluster.ask(leader, "the write fails")
            cluster.wait_for(lambda: cluster.running[leader].printed("halted"))
            cluster.ask(leader, "this is delivered after Halt")

    report = conformance.check(cluster.recordings)
    assert {violation.obligation for violation in report.violations} == {obligation}, str(report)
