"""Helpers for the tests that run campaigns in real processes."""

import os
import subprocess
import sys
import time
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil

from jepsen_lite.campaign.coordinator import FILE
from jepsen_lite.campaign.results import FinishedRun
from jepsen_lite.support.jsonl import read_lines
from tests.jepsen_lite.run.toy import targets

PLANT = "unchecked-transaction"
SHORT = ("--seed=1", "--for=0.1s", "--time-limit=1", "--values", f"--plant={PLANT}")
"""Options for one short run, which fails."""

ENDLESS = ("--seed=1", "--time-limit=3600")
"""Options for a run that takes minutes, so that a test notices if it is not stopped."""

_TOY = f"""
import sys
sys.path.append({str(Path(__file__).parents[3])!a})
from jepsen_lite.run.target_load import TargetLoad
from tests.jepsen_lite.run.toy.targets import Exiting, Toy
TargetLoad.may_converge_late = lambda _: False
class Mine(Toy): pass
"""

_KILLER = """
import os, sys
simulates = "jepsen_lite.targets.huffleraft.simulation" in sys.orig_argv
if simulates and not os.path.exists(__file__ + ".killed"):
    if {once}:
        open(__file__ + ".killed", "w").close()
    os.kill(os.getppid(), 9)
    os._exit(0)
"""


def killer(folder, *, once):
    """Return variables with which a worker is killed when it starts a simulation."""
    folder.mkdir()
    (folder / "sitecustomize.py").write_text(_KILLER.format(once=once))
    return {"PYTHONPATH": str(folder)}


@contextmanager
def started(folder, *arguments, **variables):
    """Run Python in *folder*, which is also its TMPDIR. Finally, kill it and its children."""
    folder.mkdir(exist_ok=True)
    with subprocess.Popen(
        [sys.executable, *arguments],
        cwd=folder,
        env=os.environ | {"TMPDIR": str(folder)} | variables,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        start_new_session=True,
    ) as process:
        try:
            yield process
        finally:
            if process.poll() is None:
                kill([psutil.Process(process.pid), *descendants(process)])


def campaign(folder, *options, **variables):
    command = ("-m", "jepsen_lite", "campaign", "--simulated", "--folder=results", *options)
    return started(folder, *command, **variables)


def write_toy(folder):
    """Write the target `mine.py:Mine`, which is the toy service with short waits."""
    folder.mkdir(exist_ok=True)
    (folder / "mine.py").write_text(_TOY)


def toy_campaign(folder, *options, **variables):
    write_toy(folder)
    command = ("-m", "jepsen_lite", "campaign", "--target=mine.py:Mine", "--folder=results")
    return started(folder, *command, "--seed=1", *options, **variables)


def runs_of(folder):
    """Return each run of the campaign that ran in *folder*, by its seed."""
    return {run.seed: run for run in read_lines(folder / "results" / FILE, FinishedRun)}


def run_folders(folder):
    return list(folder.glob("huffleraft-chaos-*"))


def descendants(process):
    return psutil.Process(process.pid).children(recursive=True)


def kill(processes):
    for process in processes:
        with suppress(psutil.NoSuchProcess):
            process.kill()


def wait_until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline, "the condition never became true"
        time.sleep(0.05)


def wait_for_a_simulation(folder):
    wait_until(lambda: any(folder.glob("huffleraft-chaos-*/run.toml")))


def wait_for_nodes(process):
    """Return the two nodes of the toy service that *process* has started."""

    def nodes():
        with suppress(psutil.Error):
            return [one for one in descendants(process) if targets.SERVER in one.cmdline()]
        return []

    found = []
    wait_until(lambda: found.append(nodes()) or len(found[-1]) == 2)
    return found[-1]


def has_exited(process):
    with suppress(psutil.NoSuchProcess):
        return process.status() == psutil.STATUS_ZOMBIE
    return True


def assert_they_exit(processes):
    try:
        wait_until(lambda: all(map(has_exited, processes)))
    finally:
        kill(processes)
