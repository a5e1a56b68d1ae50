"""Validate the values of operations on a register."""

from collections.abc import Mapping

from jepsen_lite.history.event import MISMATCH
from jepsen_lite.history.malformed import MalformedHistory
from jepsen_lite.history.models import AS_ASKED
from jepsen_lite.support.values import Observed, is_value, show


def argument(line: int, f: str, value: object) -> object:
    """Return the *value* with which *f* is invoked, as its event holds it. A read has none."""
    if f == "read":
        return None
    if f == "write":
        if type(value) is not int and type(value) is not str:
            reason = f"a write's value must be an integer or a string, not {show(value)}"
            raise MalformedHistory(line, reason)
    elif f == "cas":
        _check_cas(line, value)
    elif value is not None and f not in AS_ASKED:
        raise MalformedHistory(line, f"the value of this {f} must be null, not {show(value)}")
    return tuple(value) if type(value) is list else value


def _check_cas(line: int, value: object) -> None:
    """Check that *value* is `[old, new]`. Only `old` may be null, which means "create"."""
    if not isinstance(value, list | tuple) or len(value) != 2:
        raise MalformedHistory(line, f"the value of a cas must be [old, new], not {show(value)}")
    old, new = value
    if not is_value(old):
        reason = f"a cas's old value must be an integer, a string or null, not {show(old)}"
        raise MalformedHistory(line, reason)
    if new is None or not is_value(new):
        reason = f"a cas's new value must be an integer or a string, not {show(new)}"
        raise MalformedHistory(line, reason)


def check_read(line: int, value: object) -> None:
    """Check that a register can hold *value*, which a read returned."""
    if not is_value(value):
        reason = f"a read must return an integer, a string or null, not {show(value)}"
        raise MalformedHistory(line, reason)


def observed(line: int, record: Mapping[str, object]) -> Observed | None:
    """Return the unexpected value that a cas found. Return None if *record* does not report one."""
    if "observed" not in record or record.get("error") != MISMATCH:
        return None
    seen = record["observed"]
    if seen is not None and type(seen) is not int and type(seen) is not str:
        reason = f"observed must be an integer, a string or null, not {show(seen)}"
        raise MalformedHistory(line, reason)
    return Observed(seen)
