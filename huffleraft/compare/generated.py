"""Generates scripts from seeds. A run is a random series of moves, each of a few commands.

Each run has its own limits, and leaves out many kinds of move, so that the others add up to
situations that an even mixture would rarely reach (swarm testing).
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from random import Random
from typing import Final, NamedTuple, TypeAlias

from huffleraft.compare import made_up, moves, outages, stand_ins
from huffleraft.compare.chooser import Chooser
from huffleraft.core.policies.retention import ENTRY_OVERHEAD
from huffleraft.scripts import Scenario

Move: TypeAlias = Callable[[Chooser], Iterator[str]]

_OPTIONS: Final = (
    ("batch 2", "batch 3", "batch 64", "entries_per_append=2 catch_up_entries=5"),
    ("trailing_entries=0", "trailing_entries=3", "trailing_entries=4 trailing_bytes={size}"),
    ("appends_in_flight=1", "appends_in_flight=2", "appends_in_flight=3"),
    ("bytes_per_append={twice}", "bytes_per_append={size} catch_up_bytes={thrice}"),
    ("bytes_in_flight={size}", "bytes_in_flight={thrice}"),
    ("command_bytes={size} uncommitted_bytes={thrice}", "command_bytes={twice}"),
    ("promotion_lag=0", "promotion_lag=1", "promotion_lag=2"),
    ("retained_bytes=0", "retained_bytes={retained}"),
    ("sticky",),
)
"""A run has at most one option of each group. Byte limits are multiples of its commands' size."""

_TIGHT: Final = "batch 3 bytes_per_append=5 catch_up_bytes=8 command_bytes=4 uncommitted_bytes=7"

_ROOMY: Final = (
    "batch 64 bytes_per_append=99999 catch_up_bytes=99999 command_bytes=9999 "
    "uncommitted_bytes=999999 bytes_in_flight=99999"
)
"""Options under which the policies limit an append, and not the limits."""

NETWORK_MAX: Final = 100
"""Once more messages are in flight, all are dropped."""


class Topic(NamedTuple):
    """A kind of run: how many each round has, and how many moves each of them has.

    Each run has all of the moves that it *stresses*, and some of those that it *mixes* in. It takes
    one of the *options*, which overrides those that it has chosen at random. If it *is_alone*, only
    one server acts. It begins with one of these numbers of *voters*.
    """

    stresses: tuple[Move, ...]
    mixes: tuple[Move, ...]
    runs: int = 4
    length: int = 50
    options: tuple[str, ...] = ("",)
    is_alone: bool = False
    voters: tuple[int, ...] = (1, 2, 2, 3, 3, 3, 3, 3, 4, 5)


_NETWORK: Final = (moves.campaign, moves.elect, moves.disorder, moves.repeat, moves.partition)
_MACHINE: Final = (moves.timer, moves.quorum_check, moves.disk, moves.crash)
_FAULTS: Final = (*_NETWORK, *_MACHINE)
_REQUESTS: Final = (moves.transfer, moves.snapshot, moves.configure, moves.read, moves.lease)
_INJECTED: Final = (made_up.change, made_up.report, moves.fill)
_ALONE: Final = (*_MACHINE, *_REQUESTS, *_INJECTED)

TOPICS: Final = {
    "elections and replication": Topic(_NETWORK, ()),
    "timers, disks and restarts": Topic(_MACHINE, _NETWORK),
    "rival leaders": Topic(
        (stand_ins.contest, stand_ins.overwrite), _MACHINE, length=20, is_alone=True
    ),
    "late votes": Topic((stand_ins.late_votes,), (), runs=3, length=20, is_alone=True),
    "votes during writes": Topic((stand_ins.vote_while_writing,), (), runs=1, is_alone=True),
    "small limits": Topic(
        (made_up.batch,),
        (*_MACHINE, moves.snapshot, stand_ins.contest),
        runs=3,
        options=(_TIGHT,),
        is_alone=True,
    ),
    "leadership transfer": Topic((moves.transfer,), _FAULTS, runs=2),
    "snapshots": Topic((moves.snapshot, outages.fall_behind), _FAULTS),
    "snapshot streams": Topic(
        (outages.stream,),
        (moves.snapshot, moves.quorum_check),
        length=15,
        options=("retained_bytes=0", "retained_bytes={retained}", "retained_bytes={ample}"),
        is_alone=True,
        voters=(3, 3, 4),
    ),
    "membership": Topic((moves.configure,), (*_FAULTS, *_REQUESTS[:2]), runs=6),
    "reads": Topic((moves.read, moves.read, outages.unanswered_read), (*_FAULTS, *_REQUESTS[:3])),
    "late responses to reads": Topic(
        (stand_ins.late_rounds,), (), runs=2, length=20, is_alone=True, voters=(4, 5)
    ),
    "leases": Topic((moves.lease,), (*_FAULTS, *_REQUESTS), runs=2),
    "identities and cluster versions": Topic(
        (made_up.change, *_INJECTED),
        (*_FAULTS, *_REQUESTS),
        options=("", "batch 8", "batch 8 bytes_per_append=1500 catch_up_bytes=1500"),
    ),
    "one leader": Topic(_REQUESTS + _INJECTED, _MACHINE, runs=9, length=100, is_alone=True),
    "a leader with a slow disk": Topic(
        (moves.read, moves.read, moves.lease, moves.transfer, moves.disk, moves.propose),
        _MACHINE,
        is_alone=True,
    ),
    "messages that no correct peer sends": Topic(
        (made_up.message,), (*_FAULTS, *_REQUESTS, *_INJECTED), runs=8, length=35
    ),
    "such messages to one leader": Topic((made_up.message,), _ALONE, runs=8, is_alone=True),
    "large appends": Topic(
        (*[moves.burst] * 3, moves.fill, moves.fill_after_identities),
        (moves.quorum_check, made_up.change),
        runs=12,
        length=30,
        options=(_ROOMY, _ROOMY, f"{_ROOMY} bytes_per_append=6144 catch_up_bytes=8192"),
        is_alone=True,
        voters=(2, 2, 3),
    ),
    "slow and silent peers": Topic(
        (outages.endure,),
        (),
        runs=12,
        length=6,
        options=tuple(f"trailing_entries=0 retained_bytes={size}" for size in ("{ample}", 999999)),
        is_alone=True,
        voters=(3, 3, 3, 4),
    ),
}
"""The topics, in the order of the tour."""


def generate(name: str, seed: int, scenario: Scenario) -> Iterator[str]:
    """Yield the commands of a run. Execute each in *scenario* before you ask for the next."""
    rng, topic = Random(f"{name} {seed}"), TOPICS[name]
    weights = _weights(rng, topic)
    size = rng.choice((2, 2, 128, 512, 1024, 2048))
    words = _servers(rng, topic, has_spares=moves.configure in weights)
    words += [*_options(rng, topic, size), "lease" * (moves.lease in weights and seed % 4 > 0)]
    yield " ".join(["cluster", *filter(None, words)])

    sizes = rng.choice(((size,), (size, size, size + 1, size - 1, 2 * size, 0)))
    choose = Chooser(rng, scenario.cluster, sizes, is_alone=topic.is_alone)
    if made_up.change in weights:
        yield from made_up.named_machine(choose)
    yield from stand_ins.win_election(choose) if topic.is_alone else ["elect n1"]
    for move in rng.choices(list(weights), list(weights.values()), k=topic.length):
        yield from _repairs(choose)
        yield from move(choose)
    yield from _reveal(choose)


def _weights(rng: Random, topic: Topic) -> dict[Move, float]:
    """Choose the moves of a run, and how likely each is."""
    weights: dict[Move, float] = {moves.network: 6, moves.propose: 2, moves.heartbeat: 1.5}
    weights[moves.stabilize] = 0 if topic.is_alone else 2
    weights |= {move: rng.choice((0, 0, 0.3, 1, 2)) for move in topic.mixes}
    share = 0.6 * sum(weights.values()) / len(topic.stresses)
    weights |= {move: share * topic.stresses.count(move) for move in topic.stresses}
    return {move: weight for move, weight in weights.items() if weight}


def _servers(rng: Random, topic: Topic, *, has_spares: bool) -> list[str]:
    voters, spares = rng.choice(topic.voters), rng.randint(1, 2) * has_spares
    names = [f"n{number}" for number in range(1, voters + spares + 1)]
    return [*names[:voters], *["spare"] * has_spares, *names[voters:]]


def _options(rng: Random, topic: Topic, size: int) -> list[str]:
    retained = rng.randint(1, 4) * (size + ENTRY_OVERHEAD)
    sizes = {"size": size, "twice": 2 * size, "thrice": 3 * size}
    sizes |= {"retained": retained, "ample": 2 * retained}
    groups = [*(group for group in _OPTIONS if rng.random() < 0.4), topic.options]
    return [rng.choice(group).format(**sizes) for group in groups]


def _repairs(choose: Chooser) -> Iterator[str]:
    """Keep a run from idling without servers or a leader, and from drowning in messages."""
    cluster = choose.cluster
    for node in choose.names:
        if node not in cluster.running and (choose.is_alone or choose.chance(0.2)):
            yield f"restart {node}"
    if not choose.leaders() and cluster.running and choose.chance(0.5 if choose.is_alone else 0.3):
        yield from (stand_ins.win_election if choose.is_alone else moves.elect)(choose)
    if len(cluster.network) > NETWORK_MAX:
        yield "drop"
    if not cluster.running:
        yield f"restart {choose.name()}"


def _reveal(choose: Chooser) -> Iterator[str]:
    """End a run with events whose effects show the state that has not had any yet."""
    for leader in choose.leaders():
        yield f"expire {leader.id} heartbeat"
    for node in choose.cluster.running[: 1 if choose.is_alone else None]:
        yield f"fail {node}"
