"""The results that any state machine can return, whatever its own commands are."""

from __future__ import annotations

from huffleraft.node.machine.format import Positive, Record


class Registered(Record, frozen=True, tag=3):
    """A session was registered, and *session* is its id."""

    session: Positive


class SessionUnknown(Record, frozen=True, tag=4):
    """The session was evicted or never existed, so this attempt did not run the command."""


class SequencePassed(Record, frozen=True, tag=5):
    """The session has already used a higher sequence number, so the command was skipped."""


class Refused(Record, frozen=True, tag=6):
    """The request is not a valid command or query, and it changed nothing."""

    why: str
