"""Translates messages for version 1 of the protocol, which releases up to 0.4.0 use.

That version has no `Reminder`. It sends a `ReadIndexResponse` with the number 0, which no request
has. Both functions return any other message unchanged.
"""

from __future__ import annotations

from huffleraft.core import Message, ReadIndexResponse, Reminder
from huffleraft.core.lost_entries import as_reminder, as_response


def to_version_1(message: Message) -> Message:
    """Return *message* as a type that version 1 has."""
    if type(message) is Reminder:
        return as_response(message)
    return message


def from_version_1(message: Message) -> Message:
    """Return the message that `to_version_1` turned into *message*."""
    if type(message) is ReadIndexResponse and message.number == 0:
        return as_reminder(message)
    return message
