"""What one committed entry does to any state machine: its rows, its sessions and the answer.

Nothing here is changed, read from a disk, timed or drawn by chance.  So every node that applies
the same entries comes to the same rows, sessions and results, to the byte.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

import msgspec

from huffleraft.core.configuration import Configuration
from huffleraft.core.types import LogIndex
from huffleraft.machine.commands import SessionStamp
from huffleraft.machine.format import encode
from huffleraft.machine.former_members import MEMBERS_KEY, updated
from huffleraft.machine.results import Registered, SequencePassed, SessionUnknown
from huffleraft.machine.sessions import SessionsView, answer_and_owner, kept
from huffleraft.ports import Row, SessionRow


class Applied(msgspec.Struct, frozen=True, gc=False):
    """What an entry did.  A written None removes the row, or ends the session."""

    result: bytes
    """The encoded result; empty for an entry that is no command."""
    rows: tuple[tuple[str, Row | None], ...] = ()
    sessions: tuple[tuple[LogIndex, SessionRow | None], ...] = ()


NOTHING: Final = Applied(b"")
"""What a no-op does."""


def configure(
    rows: Mapping[str, Row | None], index: LogIndex, configuration: Configuration
) -> Applied:
    """Remember who belongs to the cluster from *configuration* on, which stands at *index*."""
    return Applied(b"", ((MEMBERS_KEY, updated(rows.get(MEMBERS_KEY), configuration, index)),))


# Sessions.  §6.3


def register(sessions: SessionsView, index: LogIndex, owner: str | None = None) -> Applied:
    """Begin the session *index*; it has run nothing, so its sequence is 0."""
    row = SessionRow(sequence=0, used_index=index, result=kept(b"", owner))
    return Applied(encode(Registered(index)), (), _written(sessions, index, row))


def may_run(sessions: SessionsView, stamp: SessionStamp | None) -> bool:
    """Whether a command with *stamp* may run: False if `run_once` will certainly skip it."""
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
    """What *run* does, if the number of *stamp* is a new one; *owner* is who asks.

    A repeat or a late one is not run, but shows that the client lives, so it uses the session; a
    repeat is answered as before, *as_replayed*.  Another's session is as good as none.
    """
    held = sessions.get(stamp.session)
    last_answer, owned_by = (b"", None) if held is None else answer_and_owner(held.result)
    if held is None or owned_by != owner:
        return Applied(encode(SessionUnknown()))
    if stamp.sequence > held.sequence:
        done = run()
        answer, rows = done.result, done.rows
        used = SessionRow(stamp.sequence, index, kept(answer, owner))
        return Applied(answer, rows, _written(sessions, stamp.session, used))
    if stamp.sequence == held.sequence:
        answer = as_replayed(last_answer)
    else:
        answer = encode(SequencePassed())
    used = SessionRow(held.sequence, index, held.result)
    return Applied(answer, (), ((stamp.session, used),))


def _written(
    sessions: SessionsView, session: LogIndex, row: SessionRow
) -> tuple[tuple[LogIndex, SessionRow | None], ...]:
    """*session* as *row*, and the sessions that end by it."""
    ended = sessions.ended_by(session, row)
    if not ended:
        return ((session, row),)
    return ((session, row), *((one, None) for one in ended))
