"""Inputs for the `spec` commands, which find the specification in the current folder."""

import shutil
from pathlib import Path

from huffleraft.scripts import Scenario, play
from tests.verdicts.rows import Cell, Inputs
from tests.verification.spec.test_commands import COUNTERS, change
from tests.verification.trace_check.any_schedule import TracedCluster
from tests.verification.trace_check.recording import record, write_files


def _with_tlc(make):
    return Cell(make, tier="full", needs_java=True)


def _copy(folder="."):
    return Path(shutil.copytree(COUNTERS, folder, dirs_exist_ok=True))


def _without_models():
    shutil.copy(COUNTERS / "Counters.tla", ".")
    return []


def _half_of_a_module():
    text = (_copy() / "Counters.tla").read_text("utf-8")
    Path("Counters.tla").write_text(text[: len(text) * 3 // 4], "utf-8")
    return []


def _without_steps():
    change(_copy() / "MCCounters.cfg", "Most = 4", "Most = 0")
    return []


def _elsewhere():
    return ["--spec", _copy("my [own] spec")]


MODELS = Inputs(
    nothing=Cell(_without_models),
    half=_with_tlc(_half_of_a_module),
    idle=_with_tlc(lambda: [*_without_steps(), "counters"]),
    unusual=_with_tlc(_elsewhere),
)
MUTANTS = MODELS._replace(idle=_with_tlc(lambda: [*_without_steps(), "forget-later"]))


def _empty_trace():
    Path("n1.jsonl").touch()
    return ["n1.jsonl"]


def _first_steps(count):
    return write_files(record(0, count), Path())


def _with_a_member_that_never_starts():
    """n3 is in the configuration and gets messages, but has no trace."""
    story = Scenario(cluster_type=TracedCluster)
    play("# n3 is down.\ncluster n1 n2 n3\nelect n1 n2\nstabilize n1 n2", story)
    *files, absent = write_files(story.cluster.lines.getvalue(), Path())
    absent.unlink()
    return reversed(files)


TRACES = Inputs(
    nothing=Cell(_empty_trace),
    half=Cell(lambda: _first_steps(40)[1:]),
    idle=_with_tlc(lambda: _first_steps(3)),
    unusual=_with_tlc(_with_a_member_that_never_starts),
)
