"""Explore every state that a small cluster can reach, and check the invariants (`make worlds`).

Without --bug, each world must be explored completely with no violation. With --bug, an invariant
must be violated, and the printed script must reproduce the violation. The exit code is 0 if that
holds, 1 if it does not, and 2 if the exploration stopped early.
"""

import argparse
import sys

from huffleraft.playground.import_hook import patch_imports
from tests.bugs.known_bugs.catalogue import BUGS, select
from tests.bugs.known_bugs.checks import World

WORLD_BUGS = {world.name: (bug, world) for bug, world in reversed(select(World))}
"""Each world's own bug, which is the first in the catalogue that names the world."""


def main() -> int:
    """Run the selected searches, and return the exit code."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.verification.state_explorer", description=__doc__
    )
    add = parser.add_argument
    add(
        "--world",
        choices=[*sorted(WORLD_BUGS), "all"],
        default="all",
        help="explore only this world",
    )
    add("--bound", choices=["small", "large"], default="large", help="how far to explore")
    add("--bug", nargs="?", const="", help="plant this bug, or the world's own if none is named")
    add("--decisions", choices=["any", "policies"], help="who decides; each world has a default")
    add("--most", type=int, help="stop after this many states")
    arguments = parser.parse_args()
    if arguments.bug is not None:
        return _planted(arguments, parser)
    from tests.verification.state_explorer.running import WORLDS, run_all

    names = list(WORLDS) if arguments.world == "all" else [arguments.world]
    return run_all(names, arguments.bound, arguments.most, arguments.decisions)


def _planted(arguments: argparse.Namespace, parser: argparse.ArgumentParser) -> int:
    if arguments.world == "all":
        parser.error("--bug requires a single world; select one with --world")
    own, world = WORLD_BUGS[arguments.world]
    name = arguments.bug or own.name
    bug = BUGS.get(name)
    if bug is None:
        parser.error(f"there is no bug {name!r} in tests/bugs/known_bugs/catalogue")
    patch_imports(bug.patches)
    # The core must be imported after the bug is planted.
    from tests.verification.state_explorer.progress import QUORUM_COMMITS
    from tests.verification.state_explorer.running import run_planted

    # A bug that must violate a safety property could otherwise stall a quorum first.
    checks = [check for check in bug.checks if isinstance(check, World)]
    expected = {check.invariant for check in checks}
    return run_planted(
        world.name,
        arguments.bound,
        name,
        by_steps=any(check.by_steps for check in (world, *checks)),
        check_progress=expected <= {QUORUM_COMMITS},
        most=arguments.most,
        decisions=arguments.decisions,
    )


if __name__ == "__main__":
    sys.exit(main())
