"""What a client may ask to be changed, as the bytes that stand in the log.

A command is encoded once, by the node that takes it in, and decoded by every node that applies
it, perhaps years later.  So keys and values are checked here on the way in, where a client can
still be told, and again on the way out, where nothing may be taken on trust.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

import msgspec

from huffleraft.errors import FrameInvalid, HuffleraftError
from huffleraft.kv.limits import (
    CONDITIONS_MAX,
    Key,
    Value,
    check_key,
    check_value,
    key_fault,
)
from huffleraft.kv.transactions import Transaction, check_transaction
from huffleraft.machine.commands import Owner, Register, RegisterOwned, SessionStamp
from huffleraft.machine.format import Format, Positive, Record, encode
from huffleraft.machine.limits import INTEGER_MAX


class Set(Record, frozen=True, tag=0):
    """Give *key* the value *value*, whatever it had."""

    key: Key
    value: Value
    session: SessionStamp | None = None


class Delete(Record, frozen=True, tag=1):
    """Remove *key*.  It succeeds also where there is nothing to remove."""

    key: Key
    session: SessionStamp | None = None


class Cas(Record, frozen=True, tag=2):
    """Compare and set: give *key* the value *new* if it has *old*; None means it is missing."""

    key: Key
    old: Value | None
    new: Value
    session: SessionStamp | None = None


KeyCommand: TypeAlias = Set | Delete | Cas
"""The commands that concern one key."""


class Conditional(Record, frozen=True, tag=5):
    """Run *command* under a session of *owner*, and only where its key is as it should be.

    ``changed`` are indexes, one of which has to be that of the key's last change; where there are
    none, the key only has to exist; None is no condition.
    """

    command: KeyCommand
    owner: Owner | None = None
    changed: Annotated[tuple[Positive, ...], msgspec.Meta(max_length=CONDITIONS_MAX)] | None = None


CONDITIONAL_SINCE: Final = 2
"""The cluster's level from which on there are `RegisterOwned` and `Conditional`."""


class Transact(Record, frozen=True, tag=6):
    """Run *transaction*, under a session of *owner* if it has one."""

    transaction: Transaction
    session: SessionStamp | None = None
    owner: Owner | None = None
    prefix: str = ""
    """How all keys begin that whoever asks may use: who ends a lease names none of its keys."""


Command: TypeAlias = KeyCommand | Register | RegisterOwned | Conditional | Transact

_FORMAT: Format[Command] = Format("command", Command)


def encode_command(command: Command) -> bytes:
    """*command* as bytes to propose.

    Raises InvalidKey, ValueTooLarge and BadRequest for what no node would apply, and ValueError for
    a stamp that is not positive: the last moment at which a client can be told without a log entry.
    """
    _check(command.command if isinstance(command, Conditional) else command)
    return encode(command)


def _check(command: Command) -> None:
    match command:
        case Set():
            check_key(command.key)
            check_value(command.value)
        case Delete(key=key):
            check_key(key)
        case Cas(key=key, old=old, new=new):
            check_key(key)
            check_value(new)
            if old is not None:
                check_value(old)
        case Transact(transaction=transaction):
            check_transaction(transaction)
        case _:
            return
    if command.session is not None:
        _check_stamp(command.session)


def decode_command(payload: bytes) -> Command:
    """The command in *payload*; raises FrameInvalid with one sentence if there is none."""
    command = _FORMAT.decode(payload)
    match inner := command.command if isinstance(command, Conditional) else command:
        case Set() | Delete() | Cas():
            fault = key_fault(inner.key)
            if fault is not None:
                raise FrameInvalid(f"a command's key is not valid: {fault}")
        case Transact(transaction=transaction):
            try:
                check_transaction(transaction)
            except HuffleraftError as error:
                raise FrameInvalid(f"a transaction is not valid: {error}") from None
        case _:
            pass
    return command


def _check_stamp(stamp: SessionStamp) -> None:
    for name in stamp.__struct_fields__:
        number = getattr(stamp, name)
        if not 1 <= number <= INTEGER_MAX:
            raise ValueError(f"a stamp's {name} is {number}; 1 to {INTEGER_MAX} is expected")
