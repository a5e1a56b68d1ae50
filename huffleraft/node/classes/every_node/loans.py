"""Notice that a command has changed a value of a table in place, and not stored it again.

This is the rule of cluster version 8, whose logs must replay as they ran. A table decodes a new
copy at each read, and a command fails if a dict would have kept a change that the table does not.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from huffleraft.node.classes.values.columns import SCALARS
from huffleraft.node.classes.values.encoding import encode_as_before_9, encode_canonical


class ChangeNotStored(TypeError):  # noqa: N818  # our style omits the Error suffix
    """The result of a command that has changed a table's value in place without storing it."""


@dataclass(slots=True)
class _Loan:
    """A *value* that a command holds, and the *data* that it was decoded from or encoded to."""

    value: Any
    data: bytes
    decode: Callable[[bytes], Any] | None
    is_missed: bool = False
    """Whether the command read the key again after it had changed this copy."""

    def is_changed(self) -> bool:
        if _encodes_to(self.value, self.data):
            return False
        # Another version of the class, or an older cluster version, may have written other bytes.
        return self.decode is None or _canonical(self.value) != _canonical(self.decode(self.data))


class Loans:
    """The mutable values that one run of a command has read from its tables, or stored in them."""

    def __init__(self) -> None:
        self._by_key: dict[str, dict[int, _Loan]] = {}
        self._updates: dict[str, bytes] = {}
        """The data of the changed copy that was last stored, while there were other copies."""
        self._overwritten: str | None = None
        """A key to which two copies were stored, each without the other's change."""

    def read(self, key: str, value: Any, data: bytes, decode: Callable[[bytes], Any]) -> None:
        """Record that the command has read *value* from *key*. *decode* made it from *data*."""
        if type(value) in SCALARS:
            return
        if loans := self._by_key.setdefault(key, {}):
            previous = next(reversed(loans.values()))
            previous.is_missed = previous.is_changed()
        loans[id(value)] = _Loan(value, data, decode)

    def defaulted(self, key: str, value: Any) -> None:
        """Record that the command got its own default *value*, because *key* is missing."""
        if type(value) not in SCALARS and (data := _canonical(value)) is not None:
            self._by_key.setdefault(key, {}).setdefault(id(value), _Loan(value, data, None))

    def stored(self, key: str, value: Any, data: bytes) -> None:
        """Record that the command has stored *value*, which was encoded to *data*."""
        # In a dict, all copies that were read from a key would be one object. They still stand for
        # the key's value if one of them is stored, but not if something else is.
        if loans := self._by_key.get(key):
            if (loan := loans.pop(id(value), None)) is None:
                self.replaced(key)
            elif loans and loan.is_changed():
                if self._updates.get(key, data) not in (data, loan.data):
                    self._overwritten = key
                self._updates[key] = data
            elif key in self._updates:
                self._updates[key] = data
        if type(value) not in SCALARS:
            self._by_key.setdefault(key, {})[id(value)] = _Loan(value, data, None)

    def replaced(self, key: str) -> None:
        """Record that the values that were read from *key* are no longer in the table."""
        self._updates.pop(key, None)
        if loans := self._by_key.get(key):
            self._by_key[key] = {it: loan for it, loan in loans.items() if loan.is_missed}

    def find_lost(self, written: Callable[[str], bytes | None]) -> str | None:
        """Return a key whose change would be lost. *written* returns a key's new data, if any."""
        for key, loans in self._by_key.items():
            for loan in loans.values():
                if loan.is_changed() and not _encodes_to(loan.value, written(key)):
                    return key
        return self._overwritten


def _encodes_to(value: Any, data: bytes | None) -> bool:
    try:
        return data == encode_as_before_9(value) or data == encode_canonical(value)
    except (TypeError, ValueError, OverflowError, RecursionError):
        return False


def _canonical(value: Any) -> bytes | None:
    try:
        encode_as_before_9(value)
        return encode_canonical(value)
    except (TypeError, ValueError, OverflowError, RecursionError):
        return None
