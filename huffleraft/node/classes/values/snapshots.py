"""Notice any change in place to a value, at far less cost than checking that it can be stored."""

from __future__ import annotations

from enum import Enum
from operator import is_
from typing import Any

from msgspec import UnsetType

from huffleraft.node.classes.values.columns import IMMUTABLE
from huffleraft.node.classes.values.encoding import omit_defaults
from huffleraft.node.classes.values.forms import Form, form_of
from huffleraft.node.classes.values.hooks import encode_part
from huffleraft.node.classes.values.losses import encodes_to


class Snapshot:
    """The objects that each collection and record in *value* holds now."""

    def __init__(self, value: Any) -> None:
        self._held: dict[int, tuple[Any, list[Any]]] = {}
        self._others: list[Any] = []
        """Parts such as a URL or a bytearray, of which only their encoding is stored."""
        self._is_whole = True
        """False if a change could go unnoticed, or a record has gained a default from its class."""
        pending = [(value, True)]
        for one, is_stored in pending:
            if (form := form_of(type(one))).has_parts and id(one) not in self._held:
                parts, beside = _contents(form, one)
                self._is_whole &= not omit_defaults(form.kind, [one])
                self._held[id(one)] = one, [form, form.setting(one), *parts, *beside]
                pending += [(it, is_stored) for it in parts if type(it) not in IMMUTABLE]
                pending += [(it, False) for it in beside if type(it) not in IMMUTABLE]
            elif not (form.has_parts or isinstance(one, Enum | UnsetType)):
                self._others.append(one)
                self._is_whole &= is_stored
        self._encoded = encode_part(self._others) if self._others and self._is_whole else b""

    def is_current(self) -> bool:
        """Return True only if the value has not changed since."""
        if not self._is_whole:
            return False
        for one, before in self._held.values():
            parts, beside = _contents(form := form_of(type(one)), one)
            now = [form, form.setting(one), *parts, *beside]
            if len(now) != len(before) or not all(map(is_, now, before)):
                return False
        return not self._others or encodes_to(self._encoded, self._others, encode_part)


def _contents(form: Form, value: Any) -> tuple[Any, list[Any]]:
    parts, beside = form.parts(value), form.beside(value)
    flat = [*parts, *parts.values()] if isinstance(parts, dict) else parts
    return flat, [*beside, *beside.values()]
