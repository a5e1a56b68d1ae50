"""The session commands that every state machine accepts. Sessions prevent duplicate writes."""

from __future__ import annotations

from typing import Annotated, TypeAlias

import msgspec

from huffleraft.node.machine.format import Positive, Record
from huffleraft.node.machine.limits import OWNER_LENGTH_MAX


class SessionStamp(Record, frozen=True):
    """Identifies a write by its session and its sequence number in that session (§6.3).

    - ``session`` is the index of the log entry that registered the session.
    - ``sequence`` starts at 1 and increases. Sending a higher number acknowledges all lower ones.
    """

    session: Positive
    sequence: Positive


class Register(Record, frozen=True, tag=3):
    """Register a session, whose id will be the log index of this command (§6.3)."""


Owner: TypeAlias = Annotated[str, msgspec.Meta(min_length=1, max_length=OWNER_LENGTH_MAX)]


class RegisterOwned(Record, frozen=True, tag=4):
    """Register a session that belongs to the caller *owner*.

    No other caller can write in the session or retrieve its saved result.
    """

    owner: Owner
