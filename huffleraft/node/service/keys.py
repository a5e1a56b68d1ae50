"""Reads and writes of keys on one node.

Each operation encodes a command or a query, submits it to the node, and decodes the result.

If this node is not the leader, the behavior depends on which API made the request. `RaftStore`
forwards the request to the leader. If an attempt definitely had no effect, `RaftStore` retries
until the timeout. The HTTP API makes a single attempt: it redirects the client to the leader, or
forwards the request if forwarding is turned on.
"""

from __future__ import annotations

from collections.abc import Awaitable
from functools import partial
from typing import NoReturn, TypeVar

from huffleraft import errors
from huffleraft.core import LogIndex
from huffleraft.node.consistency import Consistency, check_max_staleness, consistency_of
from huffleraft.node.kv import results
from huffleraft.node.kv.commands import (
    Cas,
    Command,
    Conditional,
    Delete,
    KeyCommand,
    Set,
    encode_command,
)
from huffleraft.node.kv.queries import (
    PAGE_KEYS,
    Found,
    Get,
    Missing,
    Page,
    Query,
    Scan,
    decode_answer,
    encode_query,
)
from huffleraft.node.kv.results import CasMismatch, Changed, Removed, decode_result
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.machine import results as common
from huffleraft.node.machine.commands import Register, RegisterOwned, SessionStamp
from huffleraft.node.machine.results import Registered
from huffleraft.node.runtime.requests.pending import Answer
from huffleraft.node.service.parts import OpenedNode
from huffleraft.node.service.results import ApiOutcome
from huffleraft.node.service.retries import Retries

Written = TypeVar("Written", bound=Changed | Removed | CasMismatch)


class KeyOperations:
    """The operations on keys, as served by one node.

    - *forward*: if another node is the leader, forward requests to it instead of raising NotLeader.
    - *retry*: if a request definitely had no effect, retry it until its timeout expires.

    Every operation takes a *timeout* in seconds; None means `NodeSettings.request_timeout`. Every
    operation may raise these errors:

    - NoLeader, NotLeader, Overloaded, DiskFull, LevelTooLow, Stopping or Halted, if the operation
      definitely had no effect;
    - OutcomeUnknown, if a write may or may not take effect;
    - ReadTimedOut, if a read could not be confirmed with a leader in time;
    - TransactionRefused, if a write's key is a held lock;
    - InvalidKey, ValueTooLarge, or ValueError for an invalid timeout or consistency. These are
      raised before anything is sent.

    If *retry* is false, the methods `set`, `delete`, `cas` and `get` submit their request as soon
    as they are called, rather than when their result is awaited. One task can therefore have many
    requests in flight, in a known order. The task must still await each result.

    A write with a *session* is applied only once, however often it is sent with the same sequence
    number. It may also raise SessionUnknown or SequencePassed. If a session was registered for an
    *owner*, any other caller gets SessionUnknown.

    Passing *changed*, a tuple of log indexes, makes a write conditional. The write is applied only
    if the key was last changed at one of those indexes. An empty tuple only requires the key to
    exist. If the condition does not hold, the write raises ConditionFailed.
    """

    def __init__(self, opened: OpenedNode, *, forward: bool, retry: bool) -> None:
        self._node = opened.node
        self._machine = opened.machine
        self._forward = forward
        self._retries = Retries(opened.node, opened.settings, retry=retry)
        self._propose = partial(opened.node.api.write, forward=forward)

    def set(
        self,
        key: str,
        value: bytes,
        *,
        timeout: float | None = None,
        session: SessionStamp | None = None,
        owner: str | None = None,
        changed: tuple[LogIndex, ...] | None = None,
    ) -> Awaitable[ApiOutcome[Changed]]:
        """Set *key* to *value*. The result has the key's new version and the index of the write."""
        pending = self._change(Set(key, value, session), timeout, owner, changed)
        return _written(pending, session, (Changed,))

    def delete(
        self,
        key: str,
        *,
        timeout: float | None = None,
        session: SessionStamp | None = None,
        owner: str | None = None,
        changed: tuple[LogIndex, ...] | None = None,
    ) -> Awaitable[ApiOutcome[Removed]]:
        """Delete *key*. Deleting a missing key is not an error."""
        pending = self._change(Delete(key, session), timeout, owner, changed)
        return _written(pending, session, (Removed,))

    def cas(
        self,
        key: str,
        old: bytes | None,
        new: bytes,
        *,
        timeout: float | None = None,
        session: SessionStamp | None = None,
        owner: str | None = None,
    ) -> Awaitable[ApiOutcome[Changed | CasMismatch]]:
        """Set *key* to *new* if its value is *old*.

        If *old* is None, set the key only if it does not exist.
        """
        pending = self._change(Cas(key, old, new, session), timeout, owner)
        return _written(pending, session, (Changed, CasMismatch))

    async def register_session(
        self,
        *,
        timeout: float | None = None,
        owner: str | None = None,
    ) -> ApiOutcome[Registered]:
        """Register a new session. If *owner* is given, only that caller can use the session."""
        answer = await self._write(Register() if owner is None else RegisterOwned(owner), timeout)
        result = unwrap_result(answer, None)
        assert isinstance(result, Registered), "Register returns a session"
        return ApiOutcome(result, answer.index, answer.term)

    def get(
        self,
        key: str,
        *,
        timeout: float | None = None,
        consistency: Consistency = "linearizable",
        max_staleness: float | None = None,
    ) -> Awaitable[ApiOutcome[Found | Missing]]:
        """Read *key* with the given *consistency*.

        A `stale` read is served immediately from this node's own state. It raises TooStale if that
        state could be more than *max_staleness* seconds old.
        """
        return _found(self._read(Get(key), timeout, consistency, max_staleness))

    async def page(
        self,
        prefix: str = "",
        after: str = "",
        *,
        limit: int = PAGE_KEYS,
        values: bool = False,
        timeout: float | None = None,
        consistency: Consistency = "linearizable",
    ) -> ApiOutcome[Page]:
        """List up to *limit* keys that start with *prefix* and sort after the key *after*.

        The keys are sorted, and are all read as of one log index.
        """
        answer = await self._read(Scan(prefix, after, limit, values), timeout, consistency)
        decoded = decode_answer(answer.payload)
        assert isinstance(decoded, Page), "Scan returns a page"
        return ApiOutcome(decoded, answer.index, answer.term, answer.staleness)

    async def catch_up(self, timeout: float | None) -> LogIndex:
        """Apply every acknowledged entry, and return the index. Raises the errors of any read."""
        read = partial(self._node.api.read, b"")
        return (await self._retries.attempt(read, self._retries.seconds(timeout))).index

    def _read(
        self,
        query: Query,
        timeout: float | None,
        consistency: Consistency,
        max_staleness: float | None = None,
    ) -> Awaitable[Answer]:
        self._require_keys()
        consistency_of(consistency)
        check_max_staleness(max_staleness, consistency)
        payload, seconds = encode_query(query), self._retries.seconds(timeout)
        return self._retries.attempt(
            lambda left: self._node.api.read(
                payload,
                left,
                consistency=consistency,
                max_staleness=max_staleness,
                forward=self._forward,
            ),
            seconds,
        )

    def _require_keys(self) -> KvStateMachine:
        if not isinstance(self._machine, KvStateMachine):
            raise errors.BadRequest(
                f"this cluster replicates {self._machine.name} and has no keys; call its methods"
            )
        return self._machine

    def _change(
        self,
        command: KeyCommand,
        timeout: float | None,
        owner: str | None,
        changed: tuple[LogIndex, ...] | None = None,
    ) -> Awaitable[Answer]:
        """Propose *command*, to be applied only if the *owner* and *changed* checks pass.

        `KeyOperations` describes both checks.
        """
        self._require_keys()
        if command.session is None:
            owner = None
        if changed is None and owner is None:
            return self._write(command, timeout)
        return self._write(Conditional(command, owner, changed), timeout)

    def _write(self, command: Command, timeout: float | None) -> Awaitable[Answer]:
        propose = partial(self._propose, encode_command(command))
        return self._retries.attempt(propose, self._retries.seconds(timeout))


async def _written(
    pending: Awaitable[Answer], stamp: SessionStamp | None, kinds: tuple[type[Written], ...]
) -> ApiOutcome[Written]:
    answer = await pending
    result = unwrap_result(answer, stamp)
    if not isinstance(result, kinds):
        refuse_other_kind(result)
    return ApiOutcome(result, answer.index, answer.term)


def refuse_other_kind(result: results.Result) -> NoReturn:
    """Raise BadRequest because a sequence number was reused for a different kind of command.

    *result* is the result that the session had saved for the earlier command.
    """
    assert getattr(result, "replayed", False), "only a replayed result can have the wrong type"
    raise errors.BadRequest(
        "this session has already used that sequence number for another kind of request; use the "
        "next number"
    )


async def _found(pending: Awaitable[Answer]) -> ApiOutcome[Found | Missing]:
    answer = await pending
    decoded = decode_answer(answer.payload)
    assert isinstance(decoded, (Found, Missing)), "Get returns Found or Missing"
    return ApiOutcome(decoded, answer.index, answer.term, answer.staleness)


def unwrap_result(answer: Answer, stamp: SessionStamp | None) -> results.Result:
    """Decode the result of a command, and raise an error if the command was refused.

    *stamp* is the session id and sequence number that the command was sent with, if any.
    """
    match result := decode_result(answer.payload):
        case Changed():  # the common case, so it is checked first
            return result
        case results.ConditionFailed(changed_index=index):
            raise errors.ConditionFailed(index)
        case results.TransactionRefused(fault="forbidden", why=why):
            raise errors.Forbidden(why)
        case results.TransactionRefused(fault=fault, why=why):
            raise errors.TransactionRefused(fault, why)
        case common.SessionUnknown() if stamp is not None:
            raise errors.SessionUnknown(stamp.session)
        case common.SequencePassed() if stamp is not None:
            raise errors.SequencePassed(stamp.session, stamp.sequence)
        case common.Refused(why):
            raise errors.BadRequest(why)
        case _:
            return result
