"""Check scripted scenarios or exhaustive searches against the formally proved protocol.

The exit code is 0 if every run is a run of the proved protocol, 1 if one is not, and 2 if the
program was interrupted. To monitor simulations, run the search `core`.
"""

import argparse
import sys
import time
from pathlib import Path

from huffleraft.playground.import_hook import patch_imports
from tests.bugs.known_bugs.catalogue import BUGS, select
from tests.bugs.known_bugs.checks import World

WORLD_NAMES = sorted({world.name for _, world in select(World)})


def main() -> int:
    """Plant the bug, if there is one, and run the monitor on the selected scripts and searches."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.verification.monitor", description=__doc__
    )
    add = parser.add_argument
    add("scripts", nargs="*", type=Path, metavar="SCRIPT", help="the file of a golden script")
    add("--world", choices=[*WORLD_NAMES, "all"], help="follow every transition of this world")
    add("--bug", choices=BUGS, metavar="NAME", help="plant this bug from the catalogue")
    arguments = parser.parse_args()
    if not (arguments.scripts or arguments.world):
        parser.error("give a script or --world")
    if arguments.bug is not None:
        patch_imports(BUGS[arguments.bug].patches)
    # The core must be imported after the bug is planted.
    from huffleraft.scripts.scenario import ScriptError
    from tests.verification.monitor.scripts import follow_script

    try:
        for script in arguments.scripts:
            follow_script(script.read_text("utf-8"))
            print(f"{script}: no violation")
        for name in WORLD_NAMES:
            if arguments.world in {name, "all"}:
                _follow_world(name)
    except (OSError, ScriptError) as error:
        parser.error(str(error))
    except AssertionError as violation:
        print(violation, *getattr(violation, "__notes__", ()), sep="\n\n")
        return 1
    except KeyboardInterrupt:
        return 2
    return 0


def _follow_world(name: str) -> None:
    from tests.verification.monitor.worlds import walk

    began = time.process_time()
    for so_far in walk(name):
        if sys.stderr.isatty() and so_far.states % 1000 == 0:
            sys.stderr.write(f"{name}: {so_far.states:,} states\r")
    print(
        f"{name}: no violation in {so_far.states:,} states and {so_far.transitions:,} transitions"
        f" ({time.process_time() - began:.1f} s of CPU)",
        flush=True,
    )


if __name__ == "__main__":
    sys.exit(main())
