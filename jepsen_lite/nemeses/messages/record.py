"""The file `messages.json`, which holds the trials of a run."""

from __future__ import annotations

from enum import StrEnum
from pathlib import Path
from typing import Final

import msgspec

from jepsen_lite.machine.proxy.messages.keys import MessageKey, Party

FILE: Final = "messages.json"

EVERY_MESSAGE: Final = "every-message"


class Action(StrEnum):
    """What a trial does at its message."""

    RESET = "reset"
    """The message is lost, and its connection is reset."""
    DELAY = "delay"
    """The message arrives after other requests, but before most timeouts."""
    HOLD = "hold"
    """The message arrives after the timeouts."""
    KILL_SENDER = "kill-sender"
    """The message is lost, and its sender stays down for a while."""
    KILL_RECEIVER = "kill-receiver"
    """The message is lost, and its receiver stays down for a while."""


VICTIMS: Final = {Action.KILL_SENDER: Party.SENDER, Action.KILL_RECEIVER: Party.RECEIVER}


class Point(msgspec.Struct, frozen=True):
    """The message *key* of an *operation*, such as `write`, that a client of *entry* sends.

    *key* names nodes by their parts, so it may fit a message to each of several nodes. The point is
    the first of those, unless it *is_later*.
    """

    operation: str
    entry: str
    key: MessageKey
    is_later: bool = False


class Aim(msgspec.Struct, frozen=True):
    """The plan of a trial. Its fault lasts for *seconds*.

    If it *is_alone*, no other client works meanwhile, so none can overwrite the damage.
    """

    point: Point
    action: Action
    seconds: float
    is_alone: bool = False

    @property
    def has_one_rival(self) -> bool:
        """Whether the message waits for exactly one other write, and is then lost."""
        return self.action is Action.RESET and not (self.seconds or self.is_alone)


class Arrow(msgspec.Struct, frozen=True):
    """A message between two nodes, or between a node and `clients`."""

    source: str
    target: str
    label: str


class Trial(msgspec.Struct, frozen=True, kw_only=True):
    """One operation that met one fault. Times are on the run's clock."""

    point: Point
    action: Action
    entry: str
    """The node whose client sent the operation."""
    parts: dict[str, str]
    """The part of each node at that time: `leader`, `follower`, its role, or `node`."""
    arrows: tuple[Arrow, ...]
    """The messages up to the fault, and then those that follow if there is no fault."""
    at: int
    """The index in `arrows` of the message that was hit."""
    killed: str | None
    seconds: float
    """How long the message was held, or the node was down."""
    outcome: str
    """How the operation ended: `ok`, `fail` or `info`."""
    begin_ns: int
    end_ns: int


class Coverage(msgspec.Struct, frozen=True, kw_only=True):
    """What a sweep had to do and has done. The names mean the same on every cluster."""

    required: frozenset[str] = frozenset()
    optional: frozenset[str] = frozenset()
    done: frozenset[str] = frozenset()
    missed: frozenset[str] = frozenset()
    """The required trials whose message did not come again."""


class SweepRecord(msgspec.Struct, kw_only=True):
    """The *trials* that hit their message, out of those that were *planned*."""

    planned: int = 0
    trials: list[Trial] = []
    missed: list[Aim] = []
    """The trials whose message did not come again."""
    untried: list[Aim] = []
    culprit: Trial | None = None
    """The first trial after which a check failed, or the system did not recover."""
    confirmed: bool | None = None
    """Whether that trial alone also broke a new cluster, or None if that was not tried."""
    is_final_suspect: bool = False
    """Whether the workload's own final requests may have caused whatever went wrong."""
    coverage: Coverage = Coverage()


def write_sweep(folder: Path, record: SweepRecord) -> None:
    """Save *record* in the run's *folder*."""
    (folder / FILE).write_bytes(msgspec.json.encode(record))


def read_sweep(folder: Path) -> SweepRecord | None:
    """Return the record of the run in *folder*, if it has one. Raise ValueError if invalid."""
    try:
        return msgspec.json.decode((folder / FILE).read_bytes(), type=SweepRecord)
    except FileNotFoundError:
        return None
    except msgspec.DecodeError as error:
        raise ValueError(f"{FILE}: {error}") from None
