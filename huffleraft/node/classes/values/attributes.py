"""Save and load the attributes of a replicated object, using the annotations of its class.

Each save checks that the saved bytes would decode to the same state, and fails otherwise.
"""

from __future__ import annotations

import dis
import gc
import inspect
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from copy import copy, deepcopy
from enum import Enum, auto
from functools import cache, cached_property
from types import MemberDescriptorType, SimpleNamespace
from typing import Any, Final, get_type_hints

import msgspec

from huffleraft.errors import ConfigurationInvalid, StateNotSaved
from huffleraft.node.classes.changes import Changes
from huffleraft.node.classes.problems import CANNOT_CREATE, Problems, advice_on
from huffleraft.node.classes.values.encoding import (
    BATCHES_SINCE,
    STRICT_SINCE,
    encode,
    encode_as_before_9,
    encode_at_level_4,
    encode_canonical,
    needs_canonical,
)
from huffleraft.node.classes.values.exactness import Groups
from huffleraft.node.classes.values.extras import Extras, NotRepairableError
from huffleraft.node.classes.values.forms import COLLECTIONS, groups_in
from huffleraft.node.classes.values.hints import is_constant
from huffleraft.node.classes.values.hooks import is_encodable
from huffleraft.node.classes.values.losses import Purpose, require_same_numbers, require_whole
from huffleraft.node.classes.values.repairs import (
    Repair,
    RepairFinder,
    apply_repair,
    visible_types,
)
from huffleraft.node.classes.values.replayed import LenientExtras, unknown_fields
from huffleraft.node.classes.values.schema import Schema, fingerprint


class Holder(Enum):
    """Who holds an object that is saved."""

    EVERY_NODE = auto()
    COMMANDS = auto()
    """A command on the leader has just left it like this, and the next will get it as it is."""
    NOBODY = auto()
    """It was loaded only to be saved in the form of this version of the class."""


class _Saved(msgspec.Struct, array_like=True, forbid_unknown_fields=True):
    """The saved attributes of an object, keyed by the names that they are stored under.

    Below cluster version 5, only *values* is saved.
    """

    values: dict[str, msgspec.Raw]
    repairs: dict[str, Repair] = {}
    deleted: list[str] = []
    """The attributes that a new object starts with, but that a command has since deleted."""
    undeclared: list[str] = []
    """The attributes that a command has set but that the class does not declare."""


_SAVED: Final = msgspec.msgpack.Decoder(_Saved | dict[str, msgspec.Raw])
_UNANNOTATED: Final = Schema(Any)


def saved_names(saved: bytes) -> list[str]:
    """Return the names of the attributes in *saved*. Raises MsgspecError if it is invalid."""
    state = _SAVED.decode(saved)
    return list(state.values if isinstance(state, _Saved) else state)


class Attributes:
    """Creates objects of the replicated class *kind*, and saves and loads their attributes."""

    def __init__(
        self, kind: type, changes: Changes, tables: Collection[str], problems: Problems
    ) -> None:
        """Add to *problems* whatever prevents saving the state.

        If the class has *tables*, *kind* is the subclass that provides them.
        """
        self._kind, self._changes, name = kind, changes, kind.__name__
        self._hints: dict[str, Any] = {}
        self.schemas: dict[str, Schema] = {}
        """The schema of each annotated attribute."""
        with problems.noting(f"an annotation of {name} cannot be used: {{}}"):
            annotated = {it: hint for it, hint in get_type_hints(kind).items() if it not in tables}
            self._hints = {it: hint for it, hint in annotated.items() if not is_constant(hint)}
        for attribute, hint in self._hints.items():
            with problems.noting(f"the annotation of {name}.{attribute} cannot be used: {{}}"):
                self.schemas[attribute] = Schema(hint)
        self._defaults = {it: getattr(kind, it) for it in self._hints if hasattr(kind, it)}
        """The class-level defaults. Each object gets a deep copy, so objects never share them."""
        self._initial = self._defaults
        with problems.noting(CANNOT_CREATE.replace("NAME", name)):
            _require_visible_state(kind)
            self._sample = self.new()
            self._initial = vars(self._sample)
        for attribute, value in self._initial.items():
            with problems.noting(f"{name}.{attribute} cannot be saved: {{}}"):
                _require_encodable(kind, attribute, value)
        class_level = (
            it for it in dir(kind) if not hasattr(inspect.getattr_static(kind, it), "__get__")
        )
        names = changes.stored_names(sorted({*self._hints, *self._initial, *class_level, *tables}))
        self._stored_names = {it: stored for it, stored in names.items() if it not in tables}
        self._attribute_names = {stored: it for it, stored in self._stored_names.items()}
        self._types = visible_types(kind)
        declarations = (self._stored_names.values(), self._initial, changes.removed)
        self._fingerprint = fingerprint([" ".join(sorted(names)) for names in declarations])

    def new(self) -> Any:
        """Create an object of the class, with its own copy of each class-level default."""
        one = self._kind()
        vars(one).update(deepcopy(self._defaults) | vars(one))
        return one

    # Saving and loading some of the attributes, for `initial`.

    @cached_property
    def initial_names(self) -> list[str]:
        """The stored names of the attributes that the class declares as state.

        A class attribute without an annotation is state only if a method assigns to its name. Any
        other is a constant, which a new version of the class may change.
        """
        variables = self._stored_names.keys() & _assigned_names(self._kind)
        return sorted(self._stored_names[it] for it in {*self._hints, *self._initial, *variables})

    def save_part(self, one: object, names: Collection[str], level: int) -> bytes:
        """Encode the attributes of *one* that are stored as *names*. Raises StateNotSaved."""
        return self.save(SimpleNamespace(**self._part(one, names)), level)

    def load_part(self, one: object, saved: bytes, names: Collection[str]) -> bool:
        """Load those attributes among *names* that the class declares. Raises ClassMismatch.

        Return whether that changes them. If not, they keep their objects, which may be shared.
        """
        names = self._attribute_names.keys() & names
        wanted, source = _only(saved, names), one
        try:
            is_equal = _only(self.save_part(one, names, STRICT_SINCE), names) == wanted
        except StateNotSaved:
            is_equal = False
        if not is_equal:
            self.load(source := self.new(), wanted)
        values = self._part(source, names)
        for attribute in map(self._attribute_names.__getitem__, names):
            vars(one).pop(attribute, None)
        vars(one).update(values)
        return not is_equal

    def _part(self, one: object, names: Collection[str]) -> dict[str, Any]:
        """Return the values that are stored as *names*, including those that *one* inherits."""
        attributes = [self._attribute_names[name] for name in sorted(names)]
        inherited = (it for it in attributes if it not in self._initial and hasattr(self._kind, it))
        values = {it: getattr(self._kind, it) for it in inherited} | vars(one)
        return {it: values[it] for it in attributes if it in values}

    # Saving.

    def save(self, one: object, level: int, holder: Holder = Holder.EVERY_NODE) -> bytes:
        """Encode the attributes of the object *one*, in the format of cluster version *level*.

        If `load` would not restore the same state, this raises StateNotSaved, which names the
        attribute at fault.
        """
        on_leader = holder is Holder.COMMANDS
        for attribute in self._changes.removed.intersection(vars(one)) if on_leader else ():
            if attribute not in self._stored_names:
                why = f"the attribute {attribute} is listed in __removed__; give it another name"
                raise StateNotSaved(self._kind.__name__, why)
        extras = Extras([(one, self._sample)]) if on_leader else LenientExtras()
        is_strict = level >= STRICT_SINCE
        state = self._state(one)
        finder, values = RepairFinder(self._types, extras, names_zones=level >= BATCHES_SINCE), {}
        for name, (attribute, value) in sorted(state.items()) if is_strict else state.items():
            with self._saving(attribute):
                values[name] = msgspec.Raw(
                    self._encode(name, attribute, value, finder, level, holder)
                )
        repairs = finder.finish()
        extras.forget()
        deleted = sorted(self._stored_names[it] for it in self._initial.keys() - vars(one).keys())
        if is_strict:
            undeclared = sorted(values.keys() - self._attribute_names.keys())
            return encode(_Saved(values, repairs, deleted, undeclared))
        for name, change in (finder.changes | dict.fromkeys(deleted, "it was deleted")).items():
            raise StateNotSaved(
                self._kind.__name__,
                f"{change}, in the attribute {self._attribute_names.get(name, name)} (saving this "
                f"needs cluster version {STRICT_SINCE})",
            )
        return encode(values)

    def _encode(
        self,
        name: str,
        attribute: str,
        value: Any,
        finder: RepairFinder,
        level: int,
        holder: Holder,
    ) -> bytes:
        """Encode one attribute, and let *finder* record anything that decoding would change."""
        # Encode first: this raises for a cyclic value, which the checks below would not notice.
        data = encode(value) if level >= BATCHES_SINCE else encode_as_before_9(value)
        groups: Groups = []
        schema, initial = self.schemas.get(attribute, _UNANNOTATED), self._initial.get(attribute)
        fits = schema.fits_exactly(value, groups, is_replayed=holder is Holder.EVERY_NODE)
        is_exact = fits and not _is_dict_subclass(initial)
        if level < STRICT_SINCE:
            data = encode_at_level_4(value, self._hints.get(attribute))
        elif not is_exact or needs_canonical(groups):
            data = encode_canonical(value, data)
        if is_exact:
            finder.trust(name, value, groups)
        else:
            finder.compare(name, value, _with_type_of(initial, schema.decode(data)))
        return data

    def parts(self, one: object, level: int) -> dict[str, bytes]:
        """Encode each attribute of the object *one* separately, for comparison between nodes.

        Each result is keyed by the attribute's name and a fingerprint of its annotation. One more
        part lists the names, so that nodes with the same declarations notice a missing attribute.

        Below cluster version 5, a restart converts values to their annotated types. This method
        applies the same conversion, so that a restarted node matches the other nodes.

        Below version 5, this method also skips undeclared attributes, because they may come from an
        earlier version of the class.
        """
        parts, state = {}, self._state(one)
        for name, (attribute, value) in state.items():
            if name in self._attribute_names or level >= STRICT_SINCE:
                schema = self.schemas.get(attribute, _UNANNOTATED)
                with self._saving(attribute):
                    data = encode_canonical(value)
                    if not schema.fits_exactly(value, is_replayed=True):
                        data = encode_canonical(schema.decode(data))
                parts[f"attribute {attribute}#{schema.fingerprint}"] = data
        if level >= STRICT_SINCE:
            parts[f"names of attributes#{self._fingerprint}"] = encode(sorted(state))
        return parts

    def _state(self, one: object) -> dict[str, tuple[str, Any]]:
        """Return the current name and value of each attribute, keyed by its name in storage."""
        state: dict[str, tuple[str, Any]] = {}
        for attribute, value in vars(one).items():
            name = self._stored_names.get(attribute, attribute)
            if name in state:
                raise StateNotSaved(
                    self._kind.__name__,
                    f"the attributes {state[name][0]} and {attribute} are both stored as {name}",
                )
            if name not in self._changes.removed:
                state[name] = attribute, value
        return state

    @contextmanager
    def _saving(self, attribute: str) -> Iterator[None]:
        """Wrap the saving of *attribute*, and turn any error into a StateNotSaved that names it."""
        try:
            with _without_collections():
                yield
        except Exception as error:
            kind = "" if isinstance(error, NotRepairableError) else f"{type(error).__name__}: "
            why = f"{kind}{error}, in the attribute {attribute}"
            raise StateNotSaved(self._kind.__name__, why) from error

    # Loading.

    def load(self, one: object, saved: bytes, purpose: Purpose = Purpose.REPLAY) -> None:
        """Load the *saved* attributes into the new object *one*. Raises ClassMismatch.

        An attribute or field that the class lacks is an error, unless the *purpose* is a query.
        """
        try:
            state = _SAVED.decode(saved)
        except msgspec.MsgspecError as error:
            what = "its state, which was stored in tables or by a save method"
            raise self._changes.unreadable(what, error) from error
        is_strict = isinstance(state, _Saved)
        if not isinstance(state, _Saved):
            state = _Saved(state, undeclared=list(state))
        if purpose is Purpose.QUERY:
            known = {*self._attribute_names, *state.undeclared}
            state.values = {name: data for name, data in state.values.items() if name in known}
        self._report_unknown_attributes(state)
        attributes, shared = vars(one), dict[int, Any]()
        for name, data in state.values.items():
            if name in self._changes.removed:
                continue
            attribute = self._attribute_names.get(name, name)
            schema = self.schemas.get(attribute, _UNANNOTATED)
            try:
                value = self._restored(state, name, attributes, shared, purpose)
                if is_strict:
                    require_same_numbers(schema, bytes(data), value)
                    attributes[attribute] = value
                # Older releases load this format with setattr, which runs property setters. Do the
                # same here.
                else:
                    setattr(one, attribute, value)
            except Exception as error:
                raise self._changes.unreadable(f"the attribute {attribute}", error) from error
            where = f"the stored attribute {attribute}"
            if is_strict:
                needs = purpose.given(state.repairs.get(name))
                require_whole(schema, bytes(data), value, needs, self._changes, where)
            else:
                dropped = unknown_fields(schema, bytes(data), value)
                self._changes.report_unknown(dropped, where, refuse=False)
        for name in state.deleted:
            attributes.pop(self._attribute_names.get(name, name), None)

    def loaders(self, saved: bytes) -> dict[str, Callable[[dict[int, Any]], Any]]:
        """Return a function that decodes each attribute in *saved*, which this class has saved.

        The attributes of one object must get the same dict, for the objects that they share.
        """
        state = msgspec.msgpack.decode(saved, type=_Saved)
        return {self._attribute_names.get(it, it): self._loader(state, it) for it in state.values}

    def _loader(self, state: _Saved, name: str) -> Callable[[dict[int, Any]], Any]:
        def decode(shared: dict[int, Any]) -> Any:
            with _without_collections():
                return self._restored(state, name, self._initial, shared, Purpose.QUERY)

        schema = self.schemas.get(self._attribute_names.get(name, name), _UNANNOTATED)
        if not schema.is_flat or name in state.repairs:
            return decode
        original = cache(lambda: decode({}))  # Copying is over ten times as fast as decoding.
        return lambda _: copy(original())

    def _restored(
        self,
        state: _Saved,
        name: str,
        initial: dict[str, Any],
        shared: dict[int, Any],
        purpose: Purpose,
    ) -> Any:
        attribute, is_replayed = self._attribute_names.get(name, name), purpose is Purpose.REPLAY
        schema = self.schemas.get(attribute, _UNANNOTATED)
        value = (schema.decode if is_replayed else schema.read)(state.values[name])
        column = [_with_type_of(initial.get(attribute), value)]
        if name in state.repairs:
            apply_repair(column, state.repairs[name], self._types, shared, is_replayed=is_replayed)
        return column[0]

    def _report_unknown_attributes(self, state: _Saved) -> None:
        """Report the stored attributes that this version of the class does not declare.

        Normally, raise ClassMismatch. Log a warning instead, and let the attribute be loaded, if
        both of these are true:

        - A command set the attribute, and the class that saved it did not declare it either.
        - The current class does not use the name for another attribute.
        """
        unknown = state.values.keys() - self._attribute_names.keys()
        kept = unknown.intersection(state.undeclared) - self._stored_names.keys()
        self._changes.report_unknown(unknown - kept, "the stored state", refuse=True)
        self._changes.report_unknown(kept, "the stored state", refuse=False)


@contextmanager
def _without_collections() -> Iterator[None]:
    """Pause the garbage collector, whose runs would triple the time of making many objects."""
    was_collecting = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_collecting:
            gc.enable()


def _only(saved: bytes, names: set[str]) -> bytes:
    """Return *saved* with only the attributes that are stored as *names*."""
    state = msgspec.msgpack.decode(saved, type=_Saved)
    values = {name: data for name, data in state.values.items() if name in names}
    repairs = {name: repair for name, repair in state.repairs.items() if name in names}
    return encode(_Saved(values, repairs, sorted(names.intersection(state.deleted))))


def _assigned_names(kind: type) -> set[str]:
    """Return the names of all attributes to which the methods of *kind* assign."""
    members = (one for base in kind.__mro__ for one in vars(base).values())
    codes = (inspect.unwrap(one).__code__ for one in members if inspect.isfunction(one))
    steps = (step for code in codes for step in dis.get_instructions(code))
    return {step.argval for step in steps if step.opname == "STORE_ATTR"}


def _is_dict_subclass(value: Any) -> bool:
    return isinstance(value, dict) and type(value) is not dict


def _with_type_of(initial: Any, value: Any) -> Any:
    """Give a decoded dict the type and `default_factory` of the attribute's *initial* value."""
    if not (_is_dict_subclass(initial) and isinstance(value, dict)):
        return value
    if isinstance(initial, defaultdict) and initial.default_factory is not None:
        is_nested = any(issubclass(kind, dict) for kind in set(map(type, value.values())))
        if is_nested:
            inner = initial.default_factory()
            value = {key: _with_type_of(inner, one) for key, one in value.items()}
    result = copy(initial)
    result.clear()
    result.update(value)
    return result


def _require_encodable(owner: type, attribute: str, value: Any) -> None:
    try:
        encode(value)
    except TypeError as error:
        leaves = (it for form, it in groups_in(value) if not (form.has_parts or is_encodable(it)))
        advice = advice_on(type(next(leaves, [value])[0]), owner)
        raise ConfigurationInvalid(
            f"{owner.__name__}.{attribute} cannot be saved: {error}; {advice}"
        ) from None


def _require_visible_state(kind: type) -> None:
    """Raise ConfigurationInvalid if objects of *kind* have state outside their `__dict__`."""
    members = (one for base in kind.__mro__ for one in vars(base).values())
    if not hasattr(kind(), "__dict__") or any(type(it) is MemberDescriptorType for it in members):
        raise ConfigurationInvalid(
            f"{kind.__name__} has slots, so its state cannot be saved automatically; give the "
            "class save and load methods"
        )
    if issubclass(kind, COLLECTIONS):
        raise ConfigurationInvalid(
            f"{kind.__name__} is a collection, and only its attributes would be saved; keep the "
            "items in an attribute, or give the class save and load methods"
        )
