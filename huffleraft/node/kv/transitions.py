"""Pure functions that compute a committed entry's result and the rows that it changes.

Nothing here mutates the state or uses a disk, a clock or random numbers. All nodes that apply the
same entries therefore get byte-identical rows, sessions and results, no matter how each node stores
its rows. Only the limits in `limits` affect a result, and they are fixed for each version of the
command format.

A payload is invalid if it is damaged, exceeds a limit or has an unknown version. An entry with such
a payload changes nothing, and gets the result `Refused` with a fixed message. No other option keeps
all nodes running and in agreement:

- It is too late to reject the entry, because the entry is already committed.
- If nodes halted, one bad request would stop every node, and would do so again at each restart.
- If nodes guessed what was meant, they could get different results.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from typing import TypeAlias

from huffleraft.core.configuration import Configuration
from huffleraft.core.log import Entry
from huffleraft.core.types import LogIndex, Term
from huffleraft.errors import FrameInvalid
from huffleraft.node.kv.branches import Branches, reads_ranges
from huffleraft.node.kv.commands import (
    CONDITIONAL_SINCE,
    Cas,
    Conditional,
    Delete,
    KeyCommand,
    Set,
    Transact,
    decode_command,
)
from huffleraft.node.kv.key_rows import (
    LEASE_OFFSET,
    KeyState,
    decode_row,
    encode_row,
    get_lease,
    get_version,
    lease_keys_prefix,
    with_value,
)
from huffleraft.node.kv.lease_steps import LeaseSteps
from huffleraft.node.kv.leases import Leases
from huffleraft.node.kv.limits import LEASE_IDS
from huffleraft.node.kv.refusals import CannotRun, Subject, level_4_sentence
from huffleraft.node.kv.results import (
    CasMismatch,
    Changed,
    ConditionFailed,
    KeyResult,
    Removed,
    Transacted,
    TransactionRefused,
    as_replayed,
    encode_result,
)
from huffleraft.node.kv.transactions import (
    DISTINCT_LEASES_SINCE,
    LOCK_QUEUES_SINCE,
    LOCKED_KEYS_SINCE,
    TRANSACTIONS_SINCE,
    level_needed,
    named_keys,
)
from huffleraft.node.kv.workspace import Reading, Workspace
from huffleraft.node.machine.commands import Register, RegisterOwned
from huffleraft.node.machine.ranges import RangePage
from huffleraft.node.machine.removed_members import MEMBERS_KEY, level_in
from huffleraft.node.machine.results import Refused
from huffleraft.node.machine.sessions import SessionsView
from huffleraft.node.machine.transitions import NOTHING, Applied, configure, register, run_once
from huffleraft.node.ports import Row


@dataclass(slots=True)
class TxnEntry:
    """A transaction command together with the index and term of its log entry."""

    command: Transact
    at: LogIndex
    term: Term
    keys: tuple[str, ...]
    """The individual keys that the transaction names."""
    reads_ranges: bool
    outcome: Applied | None = None
    """The transaction's outcome, or None if it has not run yet.

    A transaction that reads key ranges from disk is run before `execute` is called. `execute` then
    uses the outcome stored here.
    """


Operation: TypeAlias = (
    KeyCommand | Register | RegisterOwned | Conditional | TxnEntry | Refused | Configuration
)


def apply(rows: Mapping[str, Row | None], sessions: SessionsView, entry: Entry) -> Applied:
    """Apply *entry* to the state in *rows* and *sessions*, and return the result and changes.

    A key does not exist if it is absent from *rows* or maps to None.
    """
    operation, level = decode(entry), level_in(rows.get(MEMBERS_KEY))
    if operation is None:
        return NOTHING
    leases = Leases()
    if level >= TRANSACTIONS_SINCE:
        leases.update(rows.items())
    return execute(rows, sessions, leases, entry.index, operation, level)


def decode(entry: Entry) -> Operation | None:
    """Return the command or configuration in *entry*, or None for a no-op entry.

    Return `Refused` if the payload is not a valid command.
    """
    payload = entry.payload
    if not isinstance(payload, bytes):
        return payload
    try:
        command = decode_command(payload)
    except FrameInvalid as fault:
        return Refused(fault.why)
    if not isinstance(command, Transact):
        return command
    keys = tuple([one for one in named_keys(command.transaction) if isinstance(one, str)])
    return TxnEntry(command, entry.index, entry.term, keys, reads_ranges(command.transaction))


def keys_of(operation: Operation | None) -> tuple[str, ...]:
    """Return the keys whose rows must be loaded before *operation* can be applied."""
    match operation:
        case Set() | Delete() | Cas():
            return (operation.key,)
        case Conditional(command=one):
            return (one.key,)
        case TxnEntry():
            return operation.keys
        case Configuration():
            return (MEMBERS_KEY,)
        case Register() | RegisterOwned() | Refused() | None:
            return ()


def execute(
    rows: Mapping[str, Row | None],
    sessions: SessionsView,
    leases: Leases,
    index: LogIndex,
    operation: Operation,
    level: int,
) -> Applied:
    """Apply *operation* from the log entry at *index*. *level* is the cluster version."""
    match operation:
        case Set() if level >= TRANSACTIONS_SINCE:
            key, value = operation.key, operation.value
            if operation.session is None:
                return _set(rows.get(key), index, key, value, leases, level)
            run = partial(_set, rows.get(key), index, key, value, leases, level)
            return run_once(sessions, index, operation.session, None, run, as_replayed)
        case Configuration():
            return _configure(rows, index, operation)
        case Set() | Delete() | Cas():
            if operation.session is None:
                return _change(rows.get(operation.key), index, operation, None, leases, level)
            return _change_once(rows, sessions, index, Conditional(operation), leases, level)
        case Register():
            return register(sessions, index)
        case Refused():
            return Applied(encode_result(operation))
        case RegisterOwned() | Conditional() if level < CONDITIONAL_SINCE:
            # The first release does not know these commands and refuses them. Newer nodes must
            # refuse them too, so that all nodes agree.
            return _refuse_below_level(CONDITIONAL_SINCE)
        case TxnEntry(txn) if level < LOCK_QUEUES_SINCE and level < level_needed(txn.transaction):
            return _refuse_below_level(level_needed(txn.transaction))
        case RegisterOwned(owner=owner):
            return register(sessions, index, owner)
        case Conditional(command=command):
            if command.session is None:
                return _change(
                    rows.get(command.key), index, command, operation.changed, leases, level
                )
            return _change_once(rows, sessions, index, operation, leases, level)
        case TxnEntry(txn):
            run = partial(_transact, rows, leases, operation, level)
            if txn.session is None:
                return run()
            return run_once(sessions, index, txn.session, txn.owner, run, as_replayed)


def _configure(
    rows: Mapping[str, Row | None], index: LogIndex, configuration: Configuration
) -> Applied:
    """Apply a configuration, and derive the offset of lease ids from the identity in it."""
    applied, known = configure(rows, index, configuration), configuration.identities
    if known is None or configuration.level < DISTINCT_LEASES_SINCE:
        return applied
    offset = Row(b"%d" % (known.cluster.number % LEASE_IDS), 1, index)
    return Applied(applied.result, (*applied.rows, (LEASE_OFFSET, offset)))


def _refuse_below_level(since: int) -> Applied:
    why = f"this command is for clusters of level {since} and above"
    return Applied(encode_result(Refused(why)))


def transact(
    rows: Mapping[str, Row | None], leases: Leases, logged: TxnEntry, level: int
) -> Reading[Applied]:
    """Run a transaction.

    The caller must first check that the transaction is not a retry of one that its client session
    has already run. *rows* must include every individual key that the transaction names.
    """
    work = Workspace(rows, logged.at, level)
    branches = Branches(work, LeaseSteps(work, leases, level, logged.command), logged.term)
    try:
        succeeded, steps = yield from branches.run(logged.command.transaction)
    except CannotRun as cannot:
        fault, subject = cannot.fault, cannot.subject
        detail = subject if level >= LOCK_QUEUES_SINCE else level_4_sentence(fault, subject)
        return Applied(encode_result(TransactionRefused(fault, detail, logged.at)))
    done = Transacted(succeeded, steps, logged.at)
    return Applied(encode_result(done), tuple(work.changed.items()))


def _transact(
    rows: Mapping[str, Row | None], leases: Leases, logged: TxnEntry, level: int
) -> Applied:
    """Return the outcome of a transaction, running it now unless it has already run.

    If it has not run yet, *rows* must include every row that it reads.
    """
    if logged.outcome is not None:
        return logged.outcome
    running = transact(rows, leases, logged, level)
    try:
        wanted = next(running)
        while True:
            found = [(key, row) for key, row in rows.items() if row and wanted.holds(key)]
            wanted = running.send(RangePage(sorted(found), None))
    except StopIteration as finished:
        outcome: Applied = finished.value
        return outcome


# Single-key commands.


def _set(
    current: Row | None, index: LogIndex, key: str, value: bytes, leases: Leases, level: int
) -> Applied:
    """Apply an unconditional `Set`. This is a fast path that is equivalent to `_change`."""
    row = with_value(current, value, index)
    result = encode_result(Changed(index, get_version(row)))
    if current is not None and (lease := get_lease(current)):
        if level >= LOCKED_KEYS_SINCE and leases.is_held_lock(key, decode_row(current)):
            return _refuse_locked(key, index)
        return Applied(result, ((key, row), (lease_keys_prefix(lease) + key, None)))
    return Applied(result, ((key, row),))


def _change(
    current: Row | None,
    index: LogIndex,
    command: KeyCommand,
    changed: tuple[LogIndex, ...] | None,
    leases: Leases,
    level: int,
) -> Applied:
    before = None if current is None else decode_row(current)
    now, result = _changed(before, index, command, changed)
    if now is before:
        return Applied(encode_result(result))
    row = None
    if now is not None:
        if before and level >= LOCKED_KEYS_SINCE and leases.is_held_lock(command.key, before):
            return _refuse_locked(command.key, index)
        row = encode_row(now) if level >= TRANSACTIONS_SINCE else Row(*now[:3])
    written: tuple[tuple[str, Row | None], ...] = ((command.key, row),)
    if before is not None and before.lease:
        written += ((lease_keys_prefix(before.lease) + command.key, None),)
    return Applied(encode_result(result), written)


def _refuse_locked(key: str, index: LogIndex) -> Applied:
    return Applied(encode_result(TransactionRefused("key-locked", Subject(key), index)))


def _changed(
    before: KeyState | None,
    index: LogIndex,
    command: KeyCommand,
    changed: tuple[LogIndex, ...] | None,
) -> tuple[KeyState | None, KeyResult]:
    """Return the key's state after *command*, and the command's result.

    If the command does not change the key, the same *before* object is returned as the state.
    *changed* is the precondition of a `Conditional` command.
    """
    if changed is not None:
        if before is None:
            return None, ConditionFailed(None, index, None)
        if changed and before.changed not in changed:
            return before, ConditionFailed(before.version, index, before.changed)
    match command:
        case Set(value=value):
            return _with_value(before, index, value)
        case Delete():
            return None, Removed(index, before is not None)
        case Cas(old=old, new=new):
            if before is None:
                if old is not None:
                    return before, CasMismatch(None, None, index, None)
            elif before.value != old:
                return before, CasMismatch(before.value, before.version, index, before.changed)
            return _with_value(before, index, new)


def _with_value(before: KeyState | None, index: LogIndex, value: bytes) -> tuple[KeyState, Changed]:
    """Return the key's new state and the command's result for a write of *value*.

    The write detaches the key from its lease, if it has one.
    """
    if before is None:
        return KeyState(value, 1, index, index), Changed(index, 1)
    version = before.version + 1
    return KeyState(value, version, index, before.created), Changed(index, version)


def _change_once(
    rows: Mapping[str, Row | None],
    sessions: SessionsView,
    index: LogIndex,
    conditional: Conditional,
    leases: Leases,
    level: int,
) -> Applied:
    """Apply a single-key command that uses a session, unless the command is a retry."""
    command = conditional.command
    assert command.session is not None, "only a command with a session can be deduplicated"
    run = partial(
        _change, rows.get(command.key), index, command, conditional.changed, leases, level
    )
    return run_once(sessions, index, command.session, conditional.owner, run, as_replayed)
