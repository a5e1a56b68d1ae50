"""Models: sequential specifications of the object under test.

Given an object's value and an action, a model either returns the new value or rejects the action as
illegal. A history is linearizable (Herlihy and Wing 1990) if its concurrent operations can be put
in a total order that is legal in the model and respects real time.

`register`, `cas-register` and `kv` all describe registers that start as null, and differ in the
operations that they support. `kv` has one register per key. Linearizability is a local property, so
each key can be checked separately.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from types import MappingProxyType
from typing import Final, TypeAlias

from msgspec import Struct

from jepsen_lite.support.values import Observed, Value

INITIAL: Final[Value] = None
"""The initial value of every register."""


class Read(Struct, frozen=True, gc=False):
    """A read that returned *value*."""

    value: Value


class Write(Struct, frozen=True, gc=False):
    """An unconditional write of *value*."""

    value: int | str


class Delete(Struct, frozen=True, gc=False):
    """A delete, which sets the register to null.

    It also succeeds if the register is already null.
    """


class Cas(Struct, frozen=True, gc=False):
    """A successful compare-and-set, which atomically replaced *old* with *new*.

    *old* is null if the register was empty. The two values may be equal.
    """

    old: Value
    new: int | str


class Mismatch(Struct, frozen=True, gc=False):
    """A compare-and-set that failed because the register did not hold *old*.

    *observed* is the value that the register held instead, if that is known.
    """

    old: Value
    observed: Observed | None = None


Action: TypeAlias = Read | Write | Delete | Cas | Mismatch


def changes(action: Action) -> bool:
    """Return whether *action* writes a value. A cas whose old and new values are equal does not."""
    return isinstance(action, Write | Delete) or (
        isinstance(action, Cas) and action.old != action.new
    )


class Illegal(Exception):  # noqa: N818  # used for control flow, so no Error suffix
    """The model does not allow this action in this state."""


def step(state: Value, action: Action) -> Value:
    """Apply *action* to a register that holds *state*. Return its new value, or raise `Illegal`."""
    if type(action) is Read:
        possible, after = state == action.value, state
    elif type(action) is Write:
        possible, after = True, action.value
    elif isinstance(action, Cas):
        possible, after = state == action.old, action.new
    elif isinstance(action, Mismatch):
        possible, after = state != action.old and action.observed in (None, Observed(state)), state
    else:
        possible, after = True, None  # a delete
    if not possible:
        raise Illegal
    return after


@dataclass(frozen=True, slots=True)
class Model:
    """A model's supported operations (the values of `f`), and whether they need a key.

    The values of a *free_form* model may be any JSON, and its checker validates them. If such a
    model lists no *functions*, it accepts every operation.
    """

    name: str
    functions: frozenset[str]
    keyed: bool
    free_form: bool = False


REGISTER: Final = Model("register", frozenset({"read", "write"}), keyed=False)
CAS_REGISTER: Final = Model("cas-register", frozenset({"read", "write", "cas"}), keyed=False)
KV: Final = Model("kv", frozenset({"read", "write", "cas", "delete"}), keyed=True)

EVENTUAL_REGISTER: Final = Model("eventual-register", REGISTER.functions, keyed=True)
"""Registers by key whose reads may lag. This model only defines which events are well formed."""

KV_APPEND: Final = Model(
    "kv-append", frozenset({"get", "put", "append"}), keyed=True, free_form=True
)
"""Porcupine's key-value model, in which each key holds a string."""

FREE_FORM: Final = Model("free-form", frozenset(), keyed=False, free_form=True)
"""The model that accepts every operation and every value."""

AS_ASKED: Final = frozenset({"transaction", "renew", "watch"})
"""The operations that are recorded in the format of huffleraft's HTTP API.

An event's `value` field holds the request, and its `told` field holds the response.
"""

SHARED_KEYS: Final = Model(
    "shared-keys", frozenset({"read", "write", "cas"}) | AS_ASKED, keyed=True
)
"""The model for the keys on which a chaos run uses transactions, locks and watches.

This model only defines which events are well formed. Their results are checked by
`jepsen_lite.targets.huffleraft.shared_keys`.
"""

MODELS: Final[Mapping[str, Model]] = MappingProxyType(
    {model.name: model for model in (REGISTER, CAS_REGISTER, KV)}
)
