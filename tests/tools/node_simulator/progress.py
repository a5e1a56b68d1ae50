"""The progress check of whole nodes, for `tests.tools.progress`. `progress_run` describes it.

A simulation replaces the clocks of its process before it imports the product. So it runs in a child
process, which reads one seed from each line of its input.
"""

from __future__ import annotations

import atexit
import json
import os
import signal
import subprocess
import sys
from functools import cache, partial
from pathlib import Path

from jepsen_lite.targets.huffleraft.planted_bugs.patching import install as plant
from tests.tools.known_bugs.catalogue import BUGS
from tests.tools.node_simulator.system import install

SITUATIONS = (
    "joint configuration",
    "snapshot transfer",
    "one-way cut",
    "move",
    "slow disk",
    "full disk",
    "member outrun by the writes",
)


def run_progress(seed: int, bug: str = "") -> list[str]:
    """Run *seed*, and return the `SITUATIONS` that it reached. Raise AssertionError if it fails.

    *bug* is the name of a bug in the catalogue to plant.
    """
    child = _child(bug)
    child.stdin.write(f"{seed}\n")
    child.stdin.flush()
    line = child.stdout.readline()
    if not line:
        raise RuntimeError(f"the simulator exited with the code {child.wait()}")
    failure, situations = json.loads(line)
    if failure:
        raise AssertionError(failure)
    return situations


@cache
def _child(bug: str) -> subprocess.Popen[str]:
    child = subprocess.Popen(
        [sys.executable, "-m", __name__, bug],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        cwd=Path(__file__).parents[3],
        env={**os.environ, "PYTHONHASHSEED": "0"},  # nodes dial in the order of a set of addresses
    )
    atexit.register(child.communicate)
    return child


def _serve(bug: str) -> None:
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # a simulation would survive KeyboardInterrupt
    if bug:
        plant(bug, BUGS[bug].patches)
    clock = install()
    from tests.tools.node_simulator.apart import in_a_fork  # noqa: PLC0415 - once time is replaced
    from tests.tools.node_simulator.progress_run import run  # noqa: PLC0415

    for line in sys.stdin:
        told = in_a_fork(partial(run, int(line), clock))
        failure = f"{told.by}\n{told.text}" if told.by else ""
        sys.stdout.write(json.dumps([failure, told.situations]) + "\n")
        sys.stdout.flush()


if __name__ == "__main__":
    _serve(sys.argv[1])
