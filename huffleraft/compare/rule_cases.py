"""Tables of small cases, in which each condition of the rules decides some step."""

from __future__ import annotations

from itertools import combinations, permutations, product
from typing import Final

from huffleraft import core
from huffleraft.compare.tables import BEAT, CHECK, Table, ack, append, given, lead, reject
from huffleraft.core import Configuration, Entry, EntryId, SnapshotSent
from huffleraft.core.possible import MAX_JUMP
from huffleraft.scripts.cluster import addressed

_THREE: Final = "cluster n1 n2 n3 sticky"
_VOTERS: Final = Configuration(("n1", "n2", "n3"))
_FOLLOW: Final = append(1, 1, 2, 2, commit=2)
_DEMOTION: Final = Entry(2, 2, Configuration(("n2", "n3"), learners=("n1",))), Entry(2, 3, None)
_LEARN: Final = given(core.AppendEntriesRequest("n2", 3, EntryId(1, 1), _DEMOTION, 2))
_FREE: Final = "expire n1 stickiness"
_ROLES: Final = [
    f"{_FOLLOW}; read n1",
    f"slow n1; {_FOLLOW}; {_FREE}; read n1",
    f"{_FOLLOW}; campaign n1",
    f"{append(1, 1, 2, 2, commit=2, term=2)}; campaign n1 at once",
    f"{append(1, 1, 2, commit=2, term=2)}; {lead(term=3)}",
    *(f"{disk}; {_LEARN}; {_FREE}" for disk in ("", "slow n1")),
    f"{_LEARN}; {_FREE}; {given(core.PreVoteRequest('n3', 3, EntryId(2, 2)))}",
]
"""Ways to term 3, with three entries: as a follower, a candidate, the leader or a learner."""


def _install(index: int, last_term: int, term: int = 3) -> str:
    return given(core.InstallSnapshotRequest("n2", term, core.Snapshot(index, last_term, _VOTERS)))


def _ask(peer: str, *numbers: int) -> str:
    return given(*(core.ReadIndexRequest(peer, 2, 1, number) for number in numbers))


def _messages(term: int) -> list[str]:
    ends = [EntryId(1, 1), EntryId(2, 2), EntryId(2, 3)]
    messages: list[core.Message] = [
        *(core.PreVoteRequest("n3", term, end) for end in ends),
        core.RequestVoteResponse("n3", term, vote_granted=True),
        core.TimeoutNow("n2", term),
        core.InstallSnapshotResponse("n3", term, 3),
        *(core.ReadIndexResponse(peer, term, 1, 1, 2) for peer in ("n2", "n3")),
        core.Reminder("n2", term, EntryId(2, 4)),
    ]
    return [
        *map(given, messages),
        *(given(*[core.RequestVoteRequest("n3", term, end, True)] * 2) for end in ends[1:]),
        *(append(*ids, commit=3, term=term) for ids in ((3, 2), (3, 2, 1), (1, 1, 3), (0, 0, 0))),
        *(_install(index, 2, term) for index in (3, 3 + MAX_JUMP)),
        ack("n3", term=term),
    ]


def _appends() -> list[str]:
    """Return appends after each index of the log 1:1 2:1 3:2 4:2 5:2, and after its end."""
    own = (0, 1, 1, 2, 2, 2, 3, 3, 3)
    return [
        append(prev, prev_term, *terms, commit=9)
        for prev in range(1, 7)
        for prev_term, terms in [
            *((own[prev], one) for one in ((), own[prev + 1 : prev + 3], (own[prev + 1], 3), (3,))),
            (max(own[prev] - 1, 1), own[prev + 1 : prev + 2]),
        ]
    ]


def _change(old: tuple[str, ...], new: tuple[str, ...], count: int) -> str:
    """Return an append with the first *count* entries of a change, which commits the first."""
    entries = Entry(3, 2, Configuration(new, old_voters=old)), Entry(3, 3, Configuration(new))
    return given(core.AppendEntriesRequest("n2", 3, EntryId(1, 1), entries[:count], 2))


def _decisions(peers: str) -> str:
    """Return a read, a lease, quorum checks and an election, to which only *peers* respond."""
    reads = f"read n1; {ack(peers, 1, read_round=1)}; read n1 by lease"
    return f"{reads}; {CHECK}; {ack(peers, 1)}; {CHECK}; {lead(peers, 3)}"


_SETS: Final = [" ".join(one) for n in range(3) for one in combinations(("n2", "n3", "n4"), n)]
_SIDES: Final = ("n1",), ("n2",), ("n1", "n2")
_BEHIND: Final = f"{lead()}; {ack('n2 n3')}; propose n1 3; {ack('n3')}"
_SENT: Final = given(SnapshotSent("n2", ok=True))
_UNREADY: Final = core.ConfigurationRequested(99, addressed(["n1", "n4"]), unready=("n4",))
_INSTALLED: Final = [core.InstallSnapshotResponse(peer, 2, 3) for peer in ("n2", "n3", "n4")]
_DEPOSED: Final = f"snapshot n1; {BEAT}; {ack('n2', term=3)}"
_STREAM: Final = f"snapshot n1; {reject('n2', 5, 2)}"

TABLES: Final[dict[str, Table]] = {
    "each message in each role": [
        _THREE,
        _ROLES,
        ["; ".join(_messages(2)), *_messages(3), *_messages(4)],
        f"{given(core.PreVoteResponse('n2', 3, vote_granted=True))}; fast n1; fail n1",
    ],
    "appends around a snapshot": [
        f"{_THREE} trailing_entries=0; {append(1, 1, 1, 2, 2, 2, commit=3)}; snapshot n1",
        _appends(),
        f"{append(5, 2)}; {given(core.Reminder('n2', 3, EntryId(1, 2)))}",
    ],
    "snapshots around a log": [
        f"{_THREE} trailing_entries=3 trailing_bytes=2; {append(1, 1, 1, 2, 2, commit=2)}",
        ["", "slow n1"],
        [
            f"{_install(index, term)}; {append(index, term, 3, commit=9)}; flush n1 1; fast n1; "
            + given(core.SnapshotTaken(index + 1))
            for index, term in product(range(2, 6), (2, 3))
        ],
        f"crash n1; restart n1; {lead(term=4)}; {ack('n2 n3', term=4)}",
        ["configure n1 n1,n2,n3", "configure n1 n1,n2"],
    ],
    "entries that are replaced while they are written": [
        f"{_THREE}; slow n1; {append(1, 1, 2)}; {append(2, 2, 2, 2)}; read n1",
        ["", "flush n1 1", "flush n1"],
        [append(at, min(at, 2), 3, commit=commit) for at in (1, 2, 3) for commit in (0, 9)],
        f"{append(2, 2)}; {append(3, 2)}; {append(2, 2)}; flush n1 1; flush n1 1; fast n1",
    ],
    "a peer that lags": [
        "cluster n1 n2 n3 spare n4 sticky catch_up_entries=3 promotion_lag=1",
        f"{lead()}; {ack('n2')}; configure n1 n1,n2,n3 learners n4; {ack('n2')}",
        ["propose n1 3", "slow n1; propose n1 3"],
        [ack(peers, match) for peers in ("n2", "n3", "n2 n3") for match in (3, 4, 5, 6)],
        f"{ack('n3 n4', 3)}; {given(_UNREADY)}",
        ["configure n1 n1,n2,n3,n4", "transfer n1 n3", "transfer n1"],
    ],
    "the peers that make a quorum": [
        f"cluster n1 n2 n3 spare n4 lease sticky; {lead()}; {ack('n2 n3')}",
        f"configure n1 n1,n2,n3 learners n4; {ack('n2 n3 n4')}; {CHECK}; {ack('n2')}; {CHECK}",
        [
            f"configure n1 {voters}; configure n1 {voters} by force; transfer n1 n2; {joint}"
            for voters in ("n1", "n4", "n1,n4", "n3,n4")
            for joint in ("", ack("n2 n3 n4"))
        ],
        [_decisions(peers) for peers in _SETS],
    ],
    "a candidate during a change": [
        _THREE,
        [_change(old, new, count) for old, new in permutations(_SIDES, 2) for count in (1, 2)],
        "campaign n1",
    ],
    "responses in each state of a peer": [
        f"{_THREE} trailing_entries=0 promotion_lag=2 retained_bytes=0; {_BEHIND}",
        ["", reject("n2", 5, 2), _STREAM, f"{_STREAM}; {CHECK}; {ack('n3')}; {CHECK}"],
        [
            *(ack("n2", match) for match in (1, 2, 3, 5)),
            *(reject("n2", prev, last) for prev, last in ((2, 1), (3, 1), (3, 2), (5, 4))),
            *(given(SnapshotSent("n2", ok)) for ok in (False, True)),
            f"configure n1 n1,n3; {ack('n3')}; {ack('n3')}; {CHECK}; {ack('n3')}; {CHECK}",
        ],
        f"{_SENT}; {BEAT}; transfer n1 n2; {reject('n2', 2, 1)}",
    ],
    "reads in several rounds": [
        f"{_THREE} lease; {lead()}",
        ["", *(f"{ack('n2 n3')}; {one}" for one in ("slow n1; propose n1", "configure n1 n1,n2"))],
        ["read n1; read n1", _ask("n2", 1, 2), f"{_ask('n2', 1)}; {ack('n2', 1, 1)}"],
        ["", "expire n1 lease", f"{_ask('n3', 1)}; {_ask('n2', 3)}"],
        f"read n1 by lease; {ack('n2', 99, 1)}; {ack('n2', 2)}; read n1 by lease",
        f"{ack('n3', 99, 2)}; {ack('n3', 99, 3)}; read n1 by lease",
    ],
    "a follower's reads in two rounds": [
        f"{_THREE}; {_FOLLOW}; read n1; read n1",
        given(*(core.ReadIndexResponse("n2", 3, 1, one, one + 2) for one in (1, 2))),
        f"{append(3, 2, commit=3)}; {append(3, 2, 3, commit=4)}",
    ],
    "a leader that is left alone": [
        f"cluster n1 n2 lease sticky; {lead()}; {ack('n2')}",
        f"configure n1 n1 learners n2; propose n1; slow n1; {ack('n2', 3)}",
        ["", ack("n2", 3)],
        "expire n1 transfer; fast n1; read n1; read n1 by lease",
    ],
    "five voters": [
        f"cluster n1 n2 n3 n4 n5 sticky trailing_entries=0; {lead('n2 n3')}; {ack('n3 n4')}",
        [
            *("transfer n1 n2", "transfer n1 n5", "configure n1 n1,n5"),
            given(core.TransferRequested(99, None, unready=("n3",))),
            f"slow n1; propose n1; {given(*_INSTALLED)}",
            f"read n1; {ack('n3', 2, 1)}; {ack('n3', 2, 0)}; {ack('n4', 2, 1)}",
            f"snapshot n1; {reject('n2', 1, 0)}; {BEAT}; transfer n1 n2; {_SENT}",
            f"{_DEPOSED}; {_SENT}",
            f"{_DEPOSED}; {lead('n3 n4', 4)}; {reject('n2', 2, 1, term=4)}; {_SENT}",
        ],
    ],
}
