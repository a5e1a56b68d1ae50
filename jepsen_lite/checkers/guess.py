"""Guess which models fit a history file, to advise a user who chose none or the wrong one."""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from jepsen_lite.history.records import Records
from jepsen_lite.history.text import open_text
from jepsen_lite.model_table import CHECKERS, Checker

_RECORDS_READ: Final = 200


def likely_models(path: Path) -> tuple[str, ...]:
    """Return the models that have the first operations in *path*, or () if that is not clear."""
    records: list[object] = []
    try:
        if not path.is_file():  # A pipe cannot be read twice.
            return ()
        with open_text(path) as file:
            for _, batch in Records(file):
                records += batch
                if len(records) >= _RECORDS_READ:
                    break
    except (OSError, ValueError):
        return ()
    names = {name for record in records for name in _operations(record)}
    fitting = [one for one in CHECKERS if not one.operations or names <= {*one.operations}]
    return _suggested(fitting, names) or _suggested(CHECKERS, names)


def _suggested(checkers: Sequence[Checker], names: set[str]) -> tuple[str, ...]:
    suggestions = [
        tuple(checker.name for checker in checkers if name in checker.signs)
        for name in sorted(names)
    ]
    return min(filter(None, suggestions), key=len, default=())  # The most specific sign decides.


def _operations(record: object) -> list[str]:
    match record:
        case {"process": "nemesis"}:
            return []
        case {"f": str(f)} if f != "txn":
            return [f]
        case {"value": list(steps)}:
            return [f"txn {step[0]}" for step in steps if isinstance(step, list) and step]
        case _:
            return []
