"""Check that a wire format of your own carries every message that the core sends.

A run cannot show that, because some messages are rare. The leader sends a `Reminder` only to a
server that seems to have lost entries.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final, TypeVar

from huffleraft import core

Encoded = TypeVar("Encoded")

_LAST: Final = core.EntryId(3, 300)
_JOINT: Final = core.Configuration(
    voters=("n1",),
    addresses=(("n1", "host:1"), ("n2", "host:2"), ("n3", "host:3")),
    old_voters=("n2",),
    learners=("n3",),
)
_ENTRIES: Final = tuple(
    core.Entry(4, index, payload) for index, payload in enumerate((None, b"{}", _JOINT), 301)
)

SAMPLES: Final[tuple[core.Message, ...]] = (
    core.PreVoteRequest("n1", 5, _LAST),
    core.PreVoteResponse("n1", 5, vote_granted=True),
    core.RequestVoteRequest("n1", 5, _LAST, leadership_transfer=True),
    core.RequestVoteResponse("n1", 5, vote_granted=True),
    core.AppendEntriesRequest("n1", 5, _LAST, _ENTRIES, leader_commit=299, read_round=6),
    core.AppendEntriesResponse("n1", 5, _LAST, True, match=303, conflict=None, read_round=6),
    core.AppendEntriesResponse("n1", 5, _LAST, False, match=0, conflict=core.EntryId(2, 200)),
    core.InstallSnapshotResponse("n1", 5, match=300, read_round=6),
    core.TimeoutNow("n1", 5),
    core.ReadIndexRequest("n1", 5, boot=7, number=8),
    core.ReadIndexResponse("n1", 5, boot=7, number=8, read_index=300),
    core.Reminder("n1", 5, _LAST),
)
"""Each message that `Send` can carry. A snapshot travels with its data, in `SendSnapshot`."""


def check_wire_format(
    encode: Callable[[core.Message], Encoded], decode: Callable[[Encoded], core.Message]
) -> None:
    """Raise AssertionError unless every type of message survives *encode* and *decode*.

    The check needs no cluster, so a program can call it whenever it starts.
    """
    problems = []
    for message in SAMPLES:
        try:
            decoded = decode(encode(message))
        except Exception as error:  # noqa: BLE001  # the user's code may raise anything
            problems.append(f"{type(message).__name__} raises {error!r}")
        else:
            if decoded != message:
                problems.append(f"{message} comes back as {decoded}")
    if problems:
        raise AssertionError(
            "The wire format must carry every message of the core, but:\n- " + "\n- ".join(problems)
        )
