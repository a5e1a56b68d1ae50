"""Check the values in the body of a replicated class. All its objects in a process share them."""

from __future__ import annotations

import inspect
import logging
import re
import struct
from collections.abc import Iterator
from datetime import date, time, timedelta, tzinfo
from enum import Enum
from numbers import Number
from pathlib import PurePath
from types import BuiltinFunctionType, MappingProxyType, ModuleType, NoneType, UnionType
from typing import Any, Final, get_origin
from uuid import UUID

from huffleraft.node.classes.problems import Problems, advice_on
from huffleraft.node.classes.values.forms import form_of
from huffleraft.node.classes.values.hints import is_constant
from huffleraft.node.classes.values.hooks import is_encodable

_STATELESS: Final = (
    *(NoneType, Number, str, bytes, range, UUID, Enum, date, time, timedelta, tzinfo, PurePath),
    *(re.Pattern, struct.Struct, type, UnionType, ModuleType, BuiltinFunctionType, logging.Logger),
)

_CONSTANT: Final = re.compile(r"(\w+\.)?(ClassVar|Final)\b")
"""Finds a constant's annotation that is a string, whose other names may not be defined."""


def shared_values(kind: type) -> Iterator[tuple[str, Any]]:
    """Yield the name and the value of all that *kind* and its bases have, apart from machinery.

    That leaves out methods, other descriptors, and settings such as `__removed__`.
    """
    for name in dir(kind):
        is_setting = name.startswith("__") and name.endswith("__")
        if not is_setting and name != "_abc_impl":
            value = inspect.getattr_static(kind, name)
            if not hasattr(type(value), "__get__"):
                yield name, value


def mutable_defaults(kind: type, problems: Problems) -> dict[str, Any]:
    """Return the mutable values in the body of *kind* that are the initial values of its state.

    Add to *problems* each one that is neither state nor marked as a constant.
    """
    mutable = {name: value for name, value in shared_values(kind) if not _is_immutable(value)}
    hints: dict[str, Any] = {}
    for base in reversed(kind.__mro__) if mutable else ():
        hints |= inspect.get_annotations(base)
    defaults = {}
    for name, value in mutable.items():
        if name not in hints:
            advice = f"write {name}: {type(value).__name__}, or ClassVar if it never changes"
            problems.append(
                f"{kind.__name__}.{name} needs an annotation, or a change to it would not be "
                f"replicated; {advice if is_encodable(value) else advice_on(type(value), kind)}"
            )
        elif not (_CONSTANT.match(it) if isinstance(it := hints[name], str) else is_constant(it)):
            defaults[name] = value
    return defaults


def _is_immutable(value: Any) -> bool:
    kind = type(value)
    if isinstance(value, _STATELESS) or kind is object or get_origin(value) is not None:
        return True
    if isinstance(value, tuple | frozenset):
        return all(map(_is_immutable, value))
    if isinstance(value, MappingProxyType):
        return all(map(_is_immutable, value.values()))
    if (form := form_of(kind)).fields is not None:
        return form.is_frozen and all(_is_immutable(getattr(value, it)) for it in form.fields)
    return inspect.isroutine(value)
