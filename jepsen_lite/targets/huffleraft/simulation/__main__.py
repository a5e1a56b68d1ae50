"""Run one simulation.

    python -m jepsen_lite.targets.huffleraft.simulation FOLDER PLAN [MODULE:FUNCTION]

PLAN is a `Plan` in JSON. FUNCTION takes the plan and the folder, and returns the schedule to run.
The default schedule injects every kind of fault. If FOLDER is "-", each line of standard input
requests one run, as the JSON array [FOLDER, PLAN].
"""

from __future__ import annotations

import json
import os
import select
import shutil
import signal
import sys
from contextlib import suppress
from pathlib import Path
from pkgutil import resolve_name
from typing import Any, Final

from jepsen_lite.targets.huffleraft.simulation import system

_SCHEDULE_ARGUMENT: Final = 3


def main() -> None:
    """Run the simulation that the command line describes.

    The order matters: replace the clocks and random number generators, plant the bug (if there is
    one), and only then import the code under test.
    """
    plan = json.loads(sys.argv[2])
    clock = system.install()
    system.reseed(0)  # some modules draw random numbers when they are imported
    from jepsen_lite.targets.huffleraft.simulation.loop import StandardError  # noqa: PLC0415

    sys.stderr = StandardError()
    if plan["plant"] is not None:
        from jepsen_lite.targets.huffleraft.planted_bugs.catalogue import PLANTED_BUGS  # noqa: PLC0415
        from jepsen_lite.targets.huffleraft.planted_bugs.patching import install  # noqa: PLC0415

        install(plan["plant"], PLANTED_BUGS[plan["plant"]].patches)
    from jepsen_lite.targets.huffleraft.plan import Plan  # noqa: PLC0415
    from jepsen_lite.targets.huffleraft.simulation.run import simulate  # noqa: PLC0415

    if plan["values"]:
        from jepsen_lite.targets.huffleraft.simulation import values  # noqa: PLC0415

        values.install()
    if plan["replicated_class"] is not None:
        # Import this now, before `socket.socket` is replaced.
        import jepsen_lite.targets.huffleraft.workload.class_callers  # noqa: F401, PLC0415

    make = resolve_name(sys.argv[_SCHEDULE_ARGUMENT]) if sys.argv[_SCHEDULE_ARGUMENT:] else None
    folder, plan = (sys.argv[1], plan) if sys.argv[1] != "-" else _fork_for_each_run()
    parsed_plan, path = Plan(**plan), Path(folder)
    system.reseed(parsed_plan.seed)
    simulate(parsed_plan, path, clock, None if make is None else make(parsed_plan, path))
    sys.stdout.flush()
    os._exit(0)  # skip finalizers, which would run the cleanup code of killed nodes


def _fork_for_each_run() -> tuple[str, dict[str, Any]]:
    """Fork a child for each line of standard input. In the child, return the folder and plan.

    Each line holds the folder and plan of one run. The parent process never returns from this
    function: it prints the wait status of each child, and exits when the input ends, even in the
    middle of a run.
    """
    # These imports must follow `system.install`.
    from jepsen_lite.support.folders import TEMPORARY  # noqa: PLC0415
    from jepsen_lite.targets.huffleraft.simulation.node import parse_serve_options  # noqa: PLC0415

    # The parser imports modules on its first call. Call it before forking, so that each child does
    # not have to import them again.
    parse_serve_options(("serve", "--data-dir=none"))
    folder = ""
    for line in sys.stdin:
        folder, plan = json.loads(line)
        exited, held_by_child = os.pipe()
        if (fork := os.fork()) == 0:
            return folder, plan
        os.close(held_by_child)
        # No request is sent during a run, so readable input means that the caller has died.
        readable, _, _ = select.select([exited, sys.stdin], [], [])
        if exited not in readable:
            os.kill(fork, signal.SIGKILL)
        os.close(exited)
        _, status = os.waitpid(fork, 0)
        with suppress(BrokenPipeError):
            os.write(sys.stdout.fileno(), f"ended {status}\n".encode())
    if Path(folder).name.startswith(TEMPORARY):
        shutil.rmtree(folder, ignore_errors=True)  # the caller can no longer delete it
    sys.exit()


if __name__ == "__main__":
    main()
