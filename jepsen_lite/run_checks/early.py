"""Check the history of a run in progress: `python -m jepsen_lite.run_checks.early DIR`.

This is a process of its own, so that a slow check cannot delay the clients or the faults. It only
decides when the faults stop. The verdict always comes from the complete history.
"""

from __future__ import annotations

import select
import signal
import sys
import time
from pathlib import Path
from typing import Final

from jepsen_lite.checkers.registry import check_history, model_named, resolve_model
from jepsen_lite.history import MalformedHistory, read_history
from jepsen_lite.history.models import KV
from jepsen_lite.outcome.verdict import CannotCheck
from jepsen_lite.plan import read_settings
from jepsen_lite.run_checks.convergence import is_certain_violation
from jepsen_lite.run_checks.record import HISTORY

VIOLATION: Final = 10
"""The exit code for a certain violation."""

PAUSE_SECONDS: Final = 2.0
PAUSE_FACTOR: Final = 15
"""The pause after a check is at least this multiple of its CPU time."""

CPU_SECONDS_MAX: Final = 10.0
"""The process is killed if one check takes longer, and the run then continues to its end."""


def has_certain_violation(folder: Path) -> bool:
    """Return whether the history that the run in *folder* has recorded so far proves a bug."""
    settings = read_settings(folder)
    model, options = settings.get("model", KV.name), settings.get("model_options", {})
    try:
        check = check_history(read_history(folder / HISTORY, model_named(model)), model, **options)
    except (CannotCheck, MalformedHistory):  # The final check reports these.
        return False
    return is_certain_violation(check, resolve_model(model, options))


def main(folder: Path) -> int:
    """Check the run in *folder* until a violation is certain, or the standard input is closed."""
    while True:
        signal.setitimer(signal.ITIMER_PROF, CPU_SECONDS_MAX)
        begin = time.process_time()
        if has_certain_violation(folder):
            return VIOLATION
        pause = max(PAUSE_SECONDS, PAUSE_FACTOR * (time.process_time() - begin))
        if select.select([sys.stdin], [], [], pause)[0]:
            return 0


if __name__ == "__main__":
    sys.exit(main(Path(sys.argv[1])))
