"""Pure functions that apply configuration entries and manage sessions, for all state machines.

Each function returns its changes instead of making them. None uses the disk, a clock or random
numbers. All nodes that apply the same entries therefore get the same rows, sessions and results,
byte for byte.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

import msgspec

from huffleraft.core.configuration import Configuration
from huffleraft.core.types import LogIndex
from huffleraft.node.machine.commands import SessionStamp
from huffleraft.node.machine.format import encode
from huffleraft.node.machine.removed_members import MEMBERS_KEY, updated
from huffleraft.node.machine.results import Registered, SequencePassed, SessionUnknown
from huffleraft.node.machine.sessions import SessionsView, answer_and_owner, kept
from huffleraft.node.ports import Row, SessionRow


class Applied(msgspec.Struct, frozen=True, gc=False):
    """The result of applying an entry, and the rows and sessions that it changes.

    A row or session whose new value is None is deleted.
    """

    result: bytes
    """The encoded result. It is empty if the entry is not a command."""
    rows: tuple[tuple[str, Row | None], ...] = ()
    sessions: tuple[tuple[LogIndex, SessionRow | None], ...] = ()


NOTHING: Final = Applied(b"")
"""The effect of a no-op entry: an empty result and no changes."""


def configure(
    rows: Mapping[str, Row | None], index: LogIndex, configuration: Configuration
) -> Applied:
    """Apply the *configuration* entry at *index* by updating the members row."""
    return Applied(b"", ((MEMBERS_KEY, updated(rows.get(MEMBERS_KEY), configuration, index)),))


# Sessions (§6.3).


def register(sessions: SessionsView, index: LogIndex, owner: str | None = None) -> Applied:
    """Register a session whose id is *index*. Its sequence number is 0 until its first write."""
    row = SessionRow(sequence=0, used_index=index, result=kept(b"", owner))
    return Applied(encode(Registered(index)), (), _session_writes(sessions, index, row))


def may_run(sessions: SessionsView, stamp: SessionStamp | None) -> bool:
    """Return whether a command with *stamp* might run. If not, `run_once` will skip it."""
    if stamp is None:
        return True
    held = sessions.get(stamp.session)
    return held is not None and stamp.sequence > held.sequence


def run_once(
    sessions: SessionsView,
    index: LogIndex,
    stamp: SessionStamp,
    owner: str | None,
    run: Callable[[], Applied],
    as_replayed: Callable[[bytes], bytes],
) -> Applied:
    """Call *run* only if the sequence number in *stamp* is higher than the session's last one.

    A retry of the session's last write gets the saved result, which *as_replayed* marks as a
    replay. A retry of an older write gets `SequencePassed`. Either kind of retry shows that the
    client is alive, so the session is marked as recently used.

    *owner* identifies the caller. A session that belongs to another caller is treated as unknown.
    """
    held = sessions.get(stamp.session)
    last_answer, owned_by = (b"", None) if held is None else answer_and_owner(held.result)
    if held is None or owned_by != owner:
        return Applied(encode(SessionUnknown()))
    if stamp.sequence > held.sequence:
        done = run()
        answer, rows = done.result, done.rows
        used = SessionRow(stamp.sequence, index, kept(answer, owner))
        return Applied(answer, rows, _session_writes(sessions, stamp.session, used))
    if stamp.sequence == held.sequence:
        answer = as_replayed(last_answer)
    else:
        answer = encode(SequencePassed())
    used = SessionRow(held.sequence, index, held.result)
    return Applied(answer, (), ((stamp.session, used),))


def _session_writes(
    sessions: SessionsView, session: LogIndex, row: SessionRow
) -> tuple[tuple[LogIndex, SessionRow | None], ...]:
    """Return a write that stores *row* for *session*, and a deletion for each evicted session."""
    evicted = sessions.evicted_by(session, row)
    if not evicted:
        return ((session, row),)
    return ((session, row), *((one, None) for one in evicted))
