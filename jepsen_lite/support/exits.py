"""The exit codes of `jepsen-lite`.

Codes 0 to 2 are the verdicts. Mistakes in a target exit with 253, usage errors with 254 and
internal errors with 255. A script that tests for code 1 cannot mistake them for a broken cluster.
"""

from collections.abc import Mapping
from typing import Final

UNKNOWN: Final = 2
UNWRITABLE: Final = 74
BROKEN_PIPE: Final = 141
TARGET: Final = 253
USAGE: Final = 254
INTERNAL: Final = 255
INTERRUPTED: Final = 130

_VERDICTS: Final = {
    0: "verdict true: no violation was found",
    1: "verdict false: a violation was found",
    UNKNOWN: "verdict unknown: the test was inconclusive, or memory ran out",
}
_ERRORS: Final = {
    UNWRITABLE: "standard output cannot be written, so the output is lost",
    INTERRUPTED: "interrupted",
    BROKEN_PIPE: "the reader of standard output closed it, as `| head` does",
    TARGET: "the target has a mistake, or its system is not installed or does not start",
    USAGE: "invalid arguments, unusable input, or a fault that this machine does not allow",
    INTERNAL: "internal error, a bug in jepsen-lite",
}


def help_with(verdicts: Mapping[int, str]) -> str:
    """Return the table of exit codes for a command whose codes 0 to 2 mean *verdicts*."""
    rows = (f"  {code:>3}  {meaning}" for code, meaning in {**verdicts, **_ERRORS}.items())
    return "\n".join(["\b", "Exit codes:", *rows])  # \b stops click from rewrapping the rows


HELP: Final = help_with(_VERDICTS)
"""The table of exit codes that is printed at the end of `--help`."""


class UsageError(Exception):
    """The arguments or input are unusable. `main` prints the message and exits with code 254."""
