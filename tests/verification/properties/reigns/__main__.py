"""Run a script, and check it for damage and nothing else. The exit code is 1 if there is some."""

import argparse
import sys
from pathlib import Path

from huffleraft.playground.import_hook import patch_imports
from tests.bugs.known_bugs.catalogue import BUGS


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("script", type=Path)
    parser.add_argument("--bug", choices=BUGS, metavar="NAME", help="plant this bug first")
    arguments = parser.parse_args()
    if arguments.bug:
        patch_imports(BUGS[arguments.bug].patches)
    # Imported only now: the bug has to be planted before the core is.
    from huffleraft.core.invariants import InvariantViolation  # noqa: PLC0415
    from huffleraft.scripts import Scenario, ScriptError, parse_script  # noqa: PLC0415
    from huffleraft.scripts.damage import DamageCheck  # noqa: PLC0415

    scenario = Scenario(check_steps=False, check_cluster=False)
    try:
        for command in parse_script(arguments.script.read_text("utf-8")).commands:
            scenario.execute(command.text)
            scenario.cluster.damage = scenario.cluster.damage or DamageCheck()
    except InvariantViolation as violation:
        sys.stdout.write(f"line {command.number}: {violation}\n")
        return 1
    except (OSError, ScriptError) as error:
        parser.error(str(error))
    sys.stdout.write("no damage\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
