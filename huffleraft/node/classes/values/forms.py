"""The one description of what a value contains. Every routine that walks a value uses it."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import Callable, Iterator, Mapping
from dataclasses import MISSING, fields, is_dataclass
from functools import lru_cache
from itertools import chain, islice, repeat
from types import MemberDescriptorType
from typing import Any, Final

import msgspec

from huffleraft.node.classes.values import models
from huffleraft.node.classes.values.columns import Column, group_by_type, pick

SETS: Final = (set, frozenset)
COLLECTIONS: Final = (dict, list, tuple, deque, *SETS)
_NO_DEFAULT: Final = (type(MISSING), msgspec.UnsetType)


class Form:
    """What the values of the type *kind* contain. Use `form_of` to get one.

    A *collection* has items, and a *record* has fields. A record is a dataclass, a Struct, an attrs
    class or a model. These *parts* are encoded, and whatever a value holds *beside* them is not.
    """

    def __init__(self, kind: Any) -> None:
        self.kind = kind
        self.collection: Any = next((one for one in COLLECTIONS if issubclass(kind, one)), None)
        self.is_model = models.is_model(kind)
        self.is_root = self.is_model and models.is_root(kind)
        self.fields = _fields_of(kind)
        """The names of a record's fields, or None for any other type."""
        self.has_parts = self.collection is not None or self.fields is not None
        names = getattr(kind, "_fields", ()) if self.collection is tuple else self.fields or ()
        self.names = dict(zip(getattr(kind, "__struct_encode_fields__", names), names, strict=True))
        """The fields of a record or a NamedTuple, by the names that they are encoded with."""
        self.has_names = self.fields is not None or bool(names)
        is_attrs = hasattr(kind, "__attrs_attrs__") and not is_dataclass(kind)
        self.runs_code = is_attrs or hasattr(kind, "__post_init__")
        """Whether decoding such a record runs code of the user, apart from pydantic's."""
        declared = fields(kind) if is_dataclass(kind) else ()
        given = (it for it in declared if type(it.default) not in _NO_DEFAULT)
        self.class_defaults = {it.name: it.default for it in given}
        """The defaults of a dataclass that its objects inherit if they lack the field."""
        members = (one for base in kind.__mro__ for one in vars(base).items())
        slots = {name for name, member in members if type(member) is MemberDescriptorType}
        self._slots = [it for it in slots.difference(names) if self.has_names and it[:2] != "__"]
        # `Page[int](...)` notes its own annotation in `__orig_class__`, which is not state.
        self._expected = {*(self.fields or ()), "__orig_class__"}

        struct = kind.__struct_config__ if issubclass(kind, msgspec.Struct) else None
        self._tag = {struct.tag_field: struct.tag} if struct and struct.tag_field else {}
        self.is_array = struct.array_like if struct else self.collection not in (None, dict)
        """Whether the parts are encoded by position."""
        options = struct or getattr(kind, "__dataclass_params__", None)
        # An attrs class is hashable by value only if it is frozen.
        is_hashable = kind.__hash__ not in (None, object.__hash__)
        self.is_frozen = options.frozen if options else is_hashable
        self.is_mutable = not (options.frozen and options.eq if options else is_hashable)
        """Whether it matters that such an object is shared."""
        if self.is_model:
            self.is_frozen = bool(kind.model_config.get("frozen"))
        if self.fields is None:
            self.is_mutable = issubclass(kind, (dict, list, set, deque, bytearray))

    # One value at a time.

    def parts(self, value: Any) -> Any:
        """Return the parts of *value*: a dict if they have names or keys, or else a collection."""
        if not self.has_names:
            return value
        parts = {stored: getattr(value, it, msgspec.UNSET) for stored, it in self.names.items()}
        return parts | (value.__pydantic_extra__ or {}) if self.is_model else self._tag | parts

    def beside(self, value: Any) -> dict[str, Any]:
        """Return the attributes of *value* that are not among its fields."""
        found = {it: getattr(value, it) for it in self._slots if hasattr(value, it)}
        if not self._expected.issuperset(own := getattr(value, "__dict__", {})):
            found |= {name: part for name, part in own.items() if name not in self._expected}
        if self.is_model:
            found |= (value.__pydantic_private__ or {}) | (value.__pydantic_extra__ or {})
        return found

    def setting(self, value: Any) -> Any:
        """Return the `maxlen` of a deque, the `default_factory` of a defaultdict, or else None."""
        if self.collection is deque:
            return value.maxlen
        return value.default_factory if isinstance(value, defaultdict) else None

    # One column at a time.

    def hold_only_parts(self, values: Column) -> bool:
        """Return True only if none of *values* holds anything beside its parts."""
        if self._slots or (
            self.is_model and any(it.__pydantic_extra__ or it.__pydantic_private__ for it in values)
        ):
            return False
        names = chain.from_iterable(map(vars, values)) if hasattr(values[0], "__dict__") else ()
        return set(self.fields or ()).issuperset(names)

    def split(self, values: Column) -> dict[str, Column]:
        """Split *values* into columns: "keys" and "values", "items", or one for each field."""
        if self.collection is dict:
            return {
                "keys": list(chain.from_iterable(values)),
                "values": list(chain.from_iterable(map(self.kind.values, values))),
            }
        if self.collection is not None:
            return {"items": list(chain.from_iterable(values))}
        return {
            name: list(map(getattr, values, repeat(name), repeat(msgspec.UNSET)))
            for name in self.fields or ()
        }

    def join(self, values: Column, parts: Mapping[str, Column]) -> Column:
        """Undo `split`: rebuild *values* from *parts*. Records and dicts are changed in place."""
        if self.collection is dict:
            pairs = zip(parts["keys"], parts["values"], strict=True)
            for value in values:
                own = dict(islice(pairs, len(value)))
                value.clear()
                value.update(own)
            return values
        if self.collection is deque:
            items = iter(parts["items"])
            return [deque(islice(items, len(value)), value.maxlen) for value in values]
        if self.collection is not None:
            make = getattr(self.kind, "_make", self.kind)  # `_make` builds a NamedTuple.
            return list(map(make, map(islice, repeat(iter(parts["items"])), map(len, values))))
        is_struct = issubclass(self.kind, msgspec.Struct)
        set_field: Any = msgspec.structs.force_setattr if is_struct else object.__setattr__
        for name, column in parts.items():
            list(map(set_field, values, repeat(name), column))
        return values


form_of: Final[Callable[[Any], Form]] = lru_cache(maxsize=4096)(Form)


def groups_in(value: Any) -> Iterator[tuple[Form, Column]]:
    """Yield *value* and its parts at any depth, in groups of one type. It must have no cycle."""
    columns = [[value]]
    for column in columns:
        for kind, positions in group_by_type(column):
            form, values = form_of(kind), pick(column, positions)
            yield form, values
            columns += form.split(values).values()


def _fields_of(kind: Any) -> tuple[str, ...] | None:
    if issubclass(kind, msgspec.Struct):
        return kind.__struct_fields__  # type: ignore[no-any-return]
    if is_dataclass(kind):
        return tuple(one.name for one in fields(kind))
    if models.is_model(kind):
        return tuple(kind.model_fields)
    attributes = getattr(kind, "__attrs_attrs__", None)
    return None if attributes is None else tuple(one.name for one in attributes)
