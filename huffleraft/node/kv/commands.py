"""The commands that change the key-value store, and their encoding in log entries.

A command is encoded once, by the node that receives it from a client. Every node decodes it in
order to apply it, perhaps years later. Keys and values are therefore validated twice: on encoding,
when the client can still get an error, and on decoding, when the bytes cannot be trusted.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

import msgspec

from huffleraft.errors import FrameInvalid, HuffleraftError
from huffleraft.node.kv.limits import (
    CONDITIONS_MAX,
    Key,
    Value,
    check_key,
    check_value,
    key_fault,
)
from huffleraft.node.kv.transactions import Transaction, check_transaction
from huffleraft.node.machine.commands import Owner, Register, RegisterOwned, SessionStamp
from huffleraft.node.machine.format import Format, Positive, Record, encode
from huffleraft.node.machine.limits import INTEGER_MAX


class Set(Record, frozen=True, tag=0):
    """Set *key* to *value*, replacing any previous value."""

    key: Key
    value: Value
    session: SessionStamp | None = None


class Delete(Record, frozen=True, tag=1):
    """Delete *key*. The command also succeeds if the key does not exist."""

    key: Key
    session: SessionStamp | None = None


class Cas(Record, frozen=True, tag=2):
    """Compare-and-set: set *key* to *new* if its current value is *old*.

    If *old* is None, the key must not exist.
    """

    key: Key
    old: Value | None
    new: Value
    session: SessionStamp | None = None


KeyCommand: TypeAlias = Set | Delete | Cas
"""The commands that operate on a single key."""


class Conditional(Record, frozen=True, tag=5):
    """A single-key *command* with an optional precondition and an optional session owner.

    If the command uses a client session, that session must belong to *owner*.

    *changed* is the precondition:

    - A tuple of log indexes: the key's last change must have happened at one of these indexes.
    - An empty tuple: the key must exist.
    - None: there is no precondition.
    """

    command: KeyCommand
    owner: Owner | None = None
    changed: Annotated[tuple[Positive, ...], msgspec.Meta(max_length=CONDITIONS_MAX)] | None = None


CONDITIONAL_SINCE: Final = 2
"""The cluster version that introduced the `RegisterOwned` and `Conditional` commands."""


class Transact(Record, frozen=True, tag=6):
    """Run *transaction*. If the command uses a session, that session must belong to *owner*."""

    transaction: Transaction
    session: SessionStamp | None = None
    owner: Owner | None = None
    prefix: str = ""
    """The key prefix that the caller is restricted to.

    The prefix is stored in the command because revoking a lease deletes keys that the transaction
    does not name. Those keys can be checked only when the entry is applied.
    """


Command: TypeAlias = KeyCommand | Register | RegisterOwned | Conditional | Transact

_FORMAT: Format[Command] = Format("command", Command)


def encode_command(command: Command) -> bytes:
    """Validate *command* and encode it as the payload of a log entry.

    Raise InvalidKey, ValueTooLarge or BadRequest if the command is invalid. Raise ValueError if its
    session id or sequence number is out of range. Without these checks, an invalid command would be
    written to the log, and every node would then refuse to apply it.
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
    """Decode and validate a command. Raise FrameInvalid if *payload* is not a valid command.

    A log entry with an invalid payload gets the result `Refused`, which carries the error's
    message. No client session stores that result, so the message is not replicated state and can
    safely be reworded.
    """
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
            raise ValueError(f"a session stamp's {name} is {number}; it must be 1 to {INTEGER_MAX}")
