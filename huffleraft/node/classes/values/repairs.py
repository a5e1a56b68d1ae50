"""Record what is lost when a value is encoded and decoded, and restore it after a restart.

Decoding builds each value from its annotation, which can change the value:

- A tuple in a `list` attribute comes back as a list.
- `0` in a `float` attribute comes back as `0.0`.
- An object that is shared by two containers comes back as two objects.

A `RepairFinder` compares values with their decoded copies and records the differences as repairs.
`apply_repair` then makes a decoded copy equal to its original. Most states need no repairs.
"""

from __future__ import annotations

import sys
from collections import Counter, defaultdict
from collections.abc import Mapping, Sequence
from datetime import datetime, time, timedelta, timezone, tzinfo
from functools import lru_cache
from itertools import chain, compress, count
from operator import ne
from types import GenericAlias
from typing import Any, Final, TypeAlias
from zoneinfo import ZoneInfo

import msgspec

from huffleraft.node.classes.values.columns import IMMUTABLE, Column, group_by_type, pick, put
from huffleraft.node.classes.values.encoding import encode_canonical, sort_sets
from huffleraft.node.classes.values.exactness import Groups, zone_of
from huffleraft.node.classes.values.extras import Extras, NotRepairableError
from huffleraft.node.classes.values.forms import COLLECTIONS, SETS, form_of
from huffleraft.node.classes.values.hooks import DICT_SUBCLASSES, encode_part
from huffleraft.node.classes.values.schema import Schema

Types: TypeAlias = Mapping[str, type]
"""The types that a repair may refer to, by name.

Loading resolves a stored type name through this mapping alone, so it never imports a module.
"""

_DICTS: Final = (dict, *DICT_SUBCLASSES)
_SEQUENCES: Final = (list, tuple)

STANDARD_TYPES: Final[Types] = {
    one.__name__: one for one in (*IMMUTABLE, bytearray, *COLLECTIONS, *DICT_SUBCLASSES)
}


def visible_types(kind: type) -> Types:
    """Return a dict of the standard types and the classes in scope where *kind* is defined."""
    types: dict[str, type] = {}
    for base in reversed(kind.__mro__[:-1]):
        for scope in (sys.modules.get(base.__module__, base), base):
            types |= {one.__name__: one for one in vars(scope).values() if isinstance(one, type)}
    return {**types, **STANDARD_TYPES}


class Repair(msgspec.Struct, omit_defaults=True, forbid_unknown_fields=True):
    """The corrections that make a list of decoded values (a column) equal to the originals.

    The corrections are applied in the order in which the fields below are declared.
    """

    converted: dict[str, list[int]] = {}
    """Maps the name of a collection type to the positions of values that must become that type."""
    replaced: list[tuple[str, list[int], bytes]] = []
    """The values to replace. Each item is (type name, positions, encoded replacements)."""
    zones: dict[int, tuple[str, float | None]] = {}
    """The name of a datetime's zone, and its offset in seconds unless it is a `ZoneInfo`."""
    factories: dict[int, str | None] = {}
    """Maps the position of each defaultdict to the name of its `default_factory`."""
    parts: dict[int, dict[str, Repair]] = {}
    """The repairs for nested values.

    The outer key is the index of a group from `group_by_type`. The inner key is the name of one of
    the columns that `split` returns for that group.
    """
    shared: dict[int, int] = {}
    """Restores shared references. Positions that map to the same number get the same object."""

    def names_a_class(self) -> bool:
        """Return whether it builds one of the user's classes, which no annotation describes."""
        inner = (one for parts in self.parts.values() for one in parts.values())
        is_named = any(name not in STANDARD_TYPES for name, _, _ in self.replaced)
        return is_named or any(map(Repair.names_a_class, inner))


class RepairFinder:
    """Finds what decoding would change in an object's attributes, and records the corrections."""

    def __init__(self, types: Types, extras: Extras, *, names_zones: bool) -> None:
        """Only cluster version 9 and later have `Repair.zones`, which *names_zones* allows."""
        self._types, self._extras, self._names_zones = types, extras, names_zones
        self._repairs: dict[str, Repair] = {}
        self._mutable: list[tuple[str, Repair, Sequence[int], list[int]]] = []
        """Each group of mutable values seen so far, as (attribute, repair, positions, ids)."""
        self._attribute = ""
        self._trusted: dict[str, Any] = {}
        self._trusted_ids: list[int] = []
        self.changes: dict[str, str] = {}
        """Maps an attribute to a description of how decoding would change its behavior.

        Two kinds of difference are harmless and are not listed. One is a tuple that is decoded as a
        list. The other is a value that is decoded as an equal value of another type.
        """

    def compare(self, attribute: str, value: Any, decoded: Any) -> None:
        """Compare the *value* of *attribute* with its *decoded* copy. Raises NotRepairableError."""
        self._attribute = attribute
        self._repairs[attribute] = self._compare([value], [decoded])

    def trust(self, attribute: str, value: Any, groups: Groups) -> None:
        """Record a *value* that is known to survive encoding and decoding unchanged.

        The only thing left to check is whether an object in its *groups* is also referenced
        elsewhere.
        """
        self._repairs[attribute], self._trusted[attribute] = Repair(), value
        for kind, values in groups:
            self._extras.note(kind, values)
            if form_of(kind).is_mutable:
                self._trusted_ids += map(id, values)

    def finish(self) -> dict[str, Repair]:
        """Return the repairs by attribute name, leaving out attributes that need none."""
        ids = [*self._trusted_ids, *chain.from_iterable(group[-1] for group in self._mutable)]
        if len(set(ids)) < len(ids):
            for attribute, value in self._trusted.items():
                self._attribute = attribute
                self._repairs[attribute] = self._visit([value])
            # The saved bytes have the objects' numbers, which follow the order of the attributes.
            order = list(self._repairs)
            self._mutable.sort(key=lambda group: order.index(group[0]))
            ids = list(chain.from_iterable(group[-1] for group in self._mutable))
            repeated = (one for one, times in Counter(ids).items() if times > 1)
            numbers = dict(zip(repeated, count()))
            for attribute, repair, positions, own in self._mutable:
                found = compress(zip(positions, own, strict=True), map(numbers.__contains__, own))
                if shared := {position: numbers[one] for position, one in found}:
                    repair.shared |= shared
                    self.changes.setdefault(
                        attribute, "a shared object would be restored as copies"
                    )
        return {name: repair for name, repair in self._repairs.items() if _prune(repair)}

    def _visit(self, column: Column) -> Repair:
        repair = Repair()
        for number, (kind, positions) in enumerate(group_by_type(column)):
            values = pick(column, positions)
            self._note_if_mutable(kind, values, positions, repair)
            if kind in SETS:
                if set(map(type, chain.from_iterable(values))) <= {int, str}:
                    continue  # Ints and strings need no check for sharing, so skip the sort.
                values = sort_sets(values)
            for label, part in form_of(kind).split(values).items():
                repair.parts.setdefault(number, {})[label] = self._visit(part)
        return repair

    def _note_if_mutable(
        self, kind: type, values: Column, positions: Sequence[int], repair: Repair
    ) -> None:
        if form_of(kind).is_mutable:
            self._mutable.append((self._attribute, repair, positions, list(map(id, values))))

    def _compare(self, column: Column, decoded: Column) -> Repair:
        repair = Repair()
        for number, (kind, positions) in enumerate(group_by_type(column)):
            values = pick(column, positions)
            copies = self._match(kind, values, pick(decoded, positions), positions, repair)
            if kind is defaultdict:
                self._match_factories(values, copies, positions, repair)
            self._note_if_mutable(kind, values, positions, repair)
            if (form := form_of(kind)).has_parts:
                self._extras.require_same(kind, values, copies)
            is_collection = form.has_parts and form.fields is None
            if is_collection and list(map(len, values)) != list(map(len, copies)):
                raise NotRepairableError(f"a {kind.__name__} would be restored with other items")
            if form.collection in SETS:
                copies = sort_sets(copies)
                values = list(map(_in_order_of, values, copies))
            copied = form.split(copies)
            for label, part in form.split(values).items():
                repair.parts.setdefault(number, {})[label] = self._compare(part, copied[label])
        return repair

    def _match(
        self, kind: type, values: Column, copies: Column, positions: Sequence[int], repair: Repair
    ) -> Column:
        """Correct the decoded *copies* so that they have the type of the original *values*.

        A scalar copy also gets the value of its original. The corrections are recorded in *repair*.
        Raises NotRepairableError.
        """
        wrong = _differing(kind, values, copies)
        if not wrong:
            return copies
        name, originals, before = kind.__name__, pick(values, wrong), pick(copies, wrong)
        other = "another value" if type(before[0]) is kind else type(before[0]).__name__
        change = f"a value of type {name} would be restored as {other}"
        types_before = set(map(type, before))
        if self._types.get(name) is not kind or any(form_of(it).fields for it in types_before):
            raise NotRepairableError(change)
        is_tuple_as_list = kind is tuple and types_before == {list}
        if issubclass(kind, dict) or not (is_tuple_as_list or originals == before):
            self.changes.setdefault(self._attribute, change)
        at = [positions[one] for one in wrong]
        family = next((one for one in (_DICTS, _SEQUENCES, SETS) if kind in one), ())
        if all(issubclass(one, family) for one in types_before):
            repair.converted[name] = at
            after = _convert(kind, before)
        else:
            # Encode a datetime as text, which preserves its offset from UTC.
            data = encode_canonical(
                msgspec.to_builtins(originals) if kind is datetime else originals
            )
            repair.replaced.append((name, at, data))
            after = _schema_for(kind).decode(data)
            if kind is datetime and self._names_zones:
                for number in _differing(kind, originals, after):
                    zone = repair.zones[at[number]] = _name_of_zone(originals[number])
                    after[number] = after[number].astimezone(_zone_named(*zone))
        if _differing(kind, originals, after):
            raise NotRepairableError(change)
        put(copies, wrong, after)
        return copies

    def _match_factories(
        self, values: Column, copies: Column, positions: Sequence[int], repair: Repair
    ) -> None:
        for position, value, copy in zip(positions, values, copies, strict=True):
            factory = value.default_factory
            if self._extras.are_alike(factory, copy.default_factory):
                continue
            name = getattr(factory, "__name__", None)
            change = "a defaultdict would be restored without its factory"
            if self._types.get(name or "") is not factory:
                raise NotRepairableError(change)
            self.changes.setdefault(self._attribute, change)
            repair.factories[position] = name


def apply_repair(
    decoded: Column, repair: Repair, types: Types, shared: dict[int, Any], *, is_replayed: bool
) -> None:
    """Apply *repair* to the column *decoded*, in place.

    `repair.shared` identifies each shared object by a number. *shared* maps these numbers to the
    objects restored so far, so that all references with one number get the same object.
    """
    for name, positions in repair.converted.items():
        put(decoded, positions, _convert(types[name], pick(decoded, positions)))
    for name, positions, data in repair.replaced:
        schema = _schema_for(types[name])
        put(decoded, positions, schema.decode(data) if is_replayed else schema.read(data))
    for position, zone in repair.zones.items():
        decoded[position] = decoded[position].astimezone(_zone_named(*zone))
    for position, factory in repair.factories.items():
        decoded[position].default_factory = None if factory is None else types[factory]
    for number, (kind, members) in enumerate(group_by_type(decoded) if repair.parts else ()):
        if number in repair.parts:
            values = pick(decoded, members)
            parts = form_of(kind).split(sort_sets(values) if kind in SETS else values)
            # The class may have removed this field since the repair was saved.
            for label in parts.keys() & repair.parts[number].keys():
                inner = repair.parts[number][label]
                apply_repair(parts[label], inner, types, shared, is_replayed=is_replayed)
            put(decoded, members, form_of(kind).join(values, parts))
    for position, number in repair.shared.items():
        decoded[position] = shared.setdefault(number, decoded[position])


def _name_of_zone(value: datetime) -> tuple[str, float | None]:
    if isinstance(value.tzinfo, ZoneInfo):
        return value.tzinfo.key, None
    return value.tzname() or "", (value.utcoffset() or timedelta()).total_seconds()


def _zone_named(name: str, offset: float | None) -> tzinfo:
    return ZoneInfo(name) if offset is None else timezone(timedelta(seconds=offset), name)


def _in_order_of(items: set[Any], copies: Column) -> Column:
    """Return the *items* of a set as a list, in the same order as their decoded *copies*."""
    if not items.issuperset(copies):
        return list(sort_sets([items])[0])
    return list(map(dict(zip(items, items, strict=True)).__getitem__, copies))


def _convert(kind: type, values: Column) -> Column:
    return [defaultdict(None, one) if kind is defaultdict else kind(one) for one in values]


@lru_cache(maxsize=1024)
def _schema_for(kind: type) -> Schema:
    return Schema(GenericAlias(list, kind))


def _differing(kind: type, values: Column, copies: Column) -> list[int]:
    """Return the positions at which a decoded copy differs from its original.

    A copy differs if it has another type. A scalar copy also differs if it has another value.
    """
    same_types = set(map(type, copies)) == {kind}
    if kind is msgspec.UnsetType or form_of(kind).has_parts:
        return [] if same_types else [n for n, one in enumerate(copies) if type(one) is not kind]
    has_zone = issubclass(kind, (datetime, time))
    same_values = same_types and encode_part(values) == encode_part(copies)
    if same_values and not (has_zone and any(map(ne, map(zone_of, values), map(zone_of, copies)))):
        return []
    return [
        n
        for n, (value, copy) in enumerate(zip(values, copies, strict=True))
        if type(copy) is not kind
        or encode_part(value) != encode_part(copy)
        or (has_zone and zone_of(value) != zone_of(copy))
    ]


def _prune(repair: Repair) -> bool:
    """Remove the empty repairs nested in *repair*. Return whether any corrections remain."""
    kept: dict[int, dict[str, Repair]] = {}
    for number, parts in repair.parts.items():
        for label, part in parts.items():
            if _prune(part):
                kept.setdefault(number, {})[label] = part
    repair.parts = kept
    return any(msgspec.structs.astuple(repair))
