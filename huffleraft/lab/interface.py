"""The messages and the stored state of a lab's server, and the host that it runs on.

The names are those of Figure 2 in the Raft paper. Servers, terms and log indexes count from 1.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from random import Random
from typing import Final, NamedTuple, Protocol, TypeAlias


def _require(value: object, kind: type | tuple[type, ...], *names: str) -> None:
    for name in names:
        if not isinstance(field := getattr(value, name), kind):
            kinds = kind if isinstance(kind, tuple) else (kind,)
            wanted = " or ".join(one.__name__.removesuffix("Type") for one in kinds)
            raise TypeError(f"{type(value).__name__}.{name} must be {wanted}, not {field!r}")


def _copy_entries(value: object, name: str) -> None:
    """Replace a list of entries with a tuple, which later changes to the list do not affect."""
    entries = tuple(getattr(value, name))
    for entry in entries:
        if not isinstance(entry, Entry):
            raise TypeError(f"{type(value).__name__}.{name} must hold Entry values, not {entry!r}")
    object.__setattr__(value, name, entries)


@dataclass(frozen=True)
class Entry:
    """An entry of the log. Its *command* is None if a leader added it as a no-op."""

    index: int
    term: int
    command: str | None

    def __post_init__(self) -> None:
        _require(self, int, "index", "term")
        _require(self, (str, type(None)), "command")


@dataclass(frozen=True)
class Snapshot:
    """The state machine's *data* after it has applied the log up to and including one entry."""

    last_included_index: int = 0
    last_included_term: int = 0
    data: str = ""

    def __post_init__(self) -> None:
        _require(self, int, "last_included_index", "last_included_term")
        _require(self, str, "data")


@dataclass(frozen=True)
class Saved:
    """The state that survives a crash. *log* has the entries that follow *snapshot*."""

    current_term: int = 0
    voted_for: int | None = None
    log: Sequence[Entry] = ()
    snapshot: Snapshot = Snapshot()

    def __post_init__(self) -> None:
        _require(self, int, "current_term")
        _require(self, (int, type(None)), "voted_for")
        _require(self, Snapshot, "snapshot")
        _copy_entries(self, "log")


@dataclass(frozen=True)
class RequestVote:
    """A candidate asks for a vote. Its log ends with the given entry, or at 0 and 0 if empty."""

    term: int
    candidate_id: int
    last_log_index: int
    last_log_term: int

    def __post_init__(self) -> None:
        _require(self, int, "term", "candidate_id", "last_log_index", "last_log_term")


@dataclass(frozen=True)
class RequestVoteResponse:
    """The response to `RequestVote`. *term* is the voter's current term."""

    term: int
    vote_granted: bool

    def __post_init__(self) -> None:
        _require(self, int, "term")


@dataclass(frozen=True)
class AppendEntries:
    """A leader sends the *entries* that follow the given one. A heartbeat may have none."""

    term: int
    leader_id: int
    prev_log_index: int
    prev_log_term: int
    entries: Sequence[Entry]
    leader_commit: int

    def __post_init__(self) -> None:
        _require(self, int, "term", "leader_id", "prev_log_index", "prev_log_term", "leader_commit")
        _copy_entries(self, "entries")


@dataclass(frozen=True)
class AppendEntriesResponse:
    """The response to `AppendEntries` and to `InstallSnapshot`. *term* is the follower's term.

    The paper's RPCs pair each response with its request. Messages do not, so a success says that
    the follower's log matches the leader's up to *match_index*. After a failure, the tests ignore
    that field, and it can carry a hint.
    """

    term: int
    success: bool
    match_index: int = 0

    def __post_init__(self) -> None:
        _require(self, int, "term", "match_index")


@dataclass(frozen=True)
class InstallSnapshot:
    """A leader sends its whole snapshot to a follower that needs a discarded entry."""

    term: int
    leader_id: int
    snapshot: Snapshot

    def __post_init__(self) -> None:
        _require(self, int, "term", "leader_id")
        _require(self, Snapshot, "snapshot")


MESSAGES: Final = (
    RequestVote,
    RequestVoteResponse,
    AppendEntries,
    AppendEntriesResponse,
    InstallSnapshot,
)


class Stamp(NamedTuple):
    """The *client* that sent a command, and the command's *number*, which a retry repeats."""

    client: str
    number: int


def stamp_of(command: str | None) -> Stamp | None:
    """Return the stamp of a command such as "ada#3". None has one before stage 6."""
    client, mark, number = (command or "").partition("#")
    return Stamp(client, int(number)) if mark and number.isdecimal() else None


class Host(Protocol):
    """A server's only way to affect the world.

    The host records each call. It carries them out in the same order once the server's method has
    returned, and the server can crash between any two of them.
    """

    id: int
    """The number of this server."""
    peers: tuple[int, ...]
    """The numbers of the other servers."""
    initial_voters: tuple[int, ...]
    """The voters with which the cluster began. Before stage 7, those are all servers."""
    random: Random
    """The source of all random numbers, so that a run can be repeated."""

    def send(self, to: int, message: object) -> None:
        """Send *message* to the peer *to*. It may be lost, delayed, reordered or duplicated."""

    def set_timer(self, name: str, milliseconds: float) -> None:
        """Have `on_timeout(name)` called once. This replaces an earlier timer of that name."""

    def cancel_timer(self, name: str) -> None:
        """Cancel the timer *name*, if it is set."""

    def save(self, saved: Saved) -> None:
        """Replace what is on the disk with *saved*, atomically and durably."""

    def apply(self, entry: Entry) -> None:
        """Pass the next committed *entry* to the state machine, which a crash empties."""

    def restore(self, snapshot: Snapshot) -> None:
        """Replace the state machine's state with *snapshot*."""

    def reply(self, command: str) -> None:
        """Tell the client of *command*, if it is waiting here, that it has taken effect."""

    def serve_read(self, read: int) -> None:
        """Answer *read* from this server's state machine, as it is now."""

    def use_voters(self, voters: Iterable[int], old_voters: Iterable[int] = ()) -> None:
        """Report that this server now needs a majority of *voters*, and of any *old_voters*."""


class Server(Protocol):
    """The methods that a host calls. The skeleton describes them, `on_read` and `on_change`."""

    def on_timeout(self, timer: str) -> None:
        """Handle the expiry of a timer."""

    def on_message(self, sender: int, message: object) -> None:
        """Handle a message from a peer."""

    def on_command(self, command: str) -> bool:
        """Handle a client's command, and return whether it was accepted."""

    def on_snapshot(self, snapshot: Snapshot) -> None:
        """Handle a snapshot that the state machine has taken."""


ServerClass: TypeAlias = Callable[[Host, Saved], Server]
