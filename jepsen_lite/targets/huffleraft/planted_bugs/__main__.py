"""Run `huffleraft` with a planted bug. The arguments are `NAME -- serve ...`."""

from __future__ import annotations

import sys
from typing import NoReturn

from huffleraft.playground.patching import PatchRefused
from jepsen_lite.targets.huffleraft.planted_bugs.catalogue import PLANTED_BUGS
from jepsen_lite.targets.huffleraft.planted_bugs.patching import install

USAGE = 254


def main() -> None:
    """Plant the named bug, then run the `huffleraft` command with the remaining arguments."""
    match sys.argv[1:]:
        case [name, "--", *arguments] if name in PLANTED_BUGS:
            bug = PLANTED_BUGS[name]
        case _:
            known = f"NAME must be one of {', '.join(PLANTED_BUGS)}"
            _refuse(f"usage: python -m {__package__} NAME -- ARGUMENTS; {known}")
    try:
        install(bug.name, bug.patches)
        from huffleraft.cli import main as huffleraft  # noqa: PLC0415  # plant the bug first

        sys.argv = ["huffleraft", *arguments]
        huffleraft()
    except PatchRefused as refused:
        _refuse(f"planted bug {bug.name}: {refused}")


def _refuse(sentence: str) -> NoReturn:
    sys.stderr.write(f"{sentence}\n")
    sys.exit(USAGE)


if __name__ == "__main__":
    main()
