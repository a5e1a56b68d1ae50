"""Generates scripts from seeds. A run is a random series of moves, each of a few commands.

Each run has its own limits, and leaves out many kinds of move, so that the others add up to
situations that an even mixture would rarely reach (swarm testing).
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from random import Random
from typing import Final, NamedTuple, TypeAlias

from huffleraft.compare import made_up, moves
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

MOVES: Final = 50
"""How many moves a run has."""

NETWORK_MAX: Final = 100
"""Once more messages are in flight, all are dropped."""


class Topic(NamedTuple):
    """A kind of run: it has all of the moves that it *stresses*, and some that it *mixes* in.

    If it *is_alone*, only one server acts.
    """

    stresses: tuple[Move, ...]
    mixes: tuple[Move, ...]
    runs: int = 7
    is_alone: bool = False


_NETWORK: Final = (moves.campaign, moves.elect, moves.disorder, moves.repeat, moves.partition)
_MACHINE: Final = (moves.timer, moves.quorum_check, moves.disk, moves.crash)
_FAULTS: Final = (*_NETWORK, *_MACHINE)
_REQUESTS: Final = (moves.transfer, moves.snapshot, moves.configure, moves.read, moves.lease)
_INJECTED: Final = (made_up.change, made_up.report)
_ALONE: Final = (*_MACHINE, *_REQUESTS, *_INJECTED)

TOPICS: Final = {
    "elections and replication": Topic(_NETWORK, ()),
    "timers, disks and restarts": Topic(_MACHINE, _NETWORK),
    "leadership transfer": Topic((moves.transfer,), _FAULTS),
    "snapshots": Topic((moves.snapshot,), _FAULTS),
    "membership": Topic((moves.configure,), (*_FAULTS, *_REQUESTS[:2])),
    "reads and leases": Topic((moves.read, moves.lease), (*_FAULTS, *_REQUESTS)),
    "identities and cluster versions": Topic(_INJECTED, (*_FAULTS, *_REQUESTS)),
    "one leader": Topic(_REQUESTS + _INJECTED, _MACHINE, runs=36, is_alone=True),
    "messages that no correct peer sends": Topic(
        (made_up.message,), _ALONE, runs=32, is_alone=True
    ),
}
"""The topics, in the order of the tour."""


def generate(name: str, seed: int, scenario: Scenario) -> Iterator[str]:
    """Yield the commands of a run. Execute each in *scenario* before you ask for the next."""
    rng, topic = Random(f"{name} {seed}"), TOPICS[name]
    weights = _weights(rng, topic)
    size = rng.choice((2, 2, 128, 512, 1024, 2048))
    words = _servers(rng, has_spares=moves.configure in weights)
    words += [*_options(rng, size), "lease" * (moves.lease in weights and seed % 4 > 0)]
    yield " ".join(["cluster", *filter(None, words)])

    sizes = rng.choice(((size,), (size, size, size + 1, size - 1, 2 * size, 0)))
    choose = Chooser(rng, scenario.cluster, sizes, is_alone=topic.is_alone)
    if made_up.change in weights:
        yield from made_up.named_machine(choose)
    yield from made_up.win_election(choose) if topic.is_alone else ["elect n1"]
    for move in rng.choices(list(weights), list(weights.values()), k=MOVES):
        yield from _repairs(choose)
        yield from move(choose)
    yield from _reveal(choose)


def _weights(rng: Random, topic: Topic) -> dict[Move, float]:
    """Choose the moves of a run, and how likely each is."""
    weights: dict[Move, float] = {moves.network: 6, moves.propose: 2, moves.heartbeat: 1.5}
    weights[moves.stabilize] = 0 if topic.is_alone else 2
    weights |= {move: rng.choice((0, 0, 0.3, 1, 2)) for move in topic.mixes}
    weights |= dict.fromkeys(topic.stresses, 0.6 * sum(weights.values()) / len(topic.stresses))
    return {move: weight for move, weight in weights.items() if weight}


def _servers(rng: Random, *, has_spares: bool) -> list[str]:
    voters, spares = rng.choice((1, 2, 2, 3, 3, 3, 3, 3, 4, 5)), rng.randint(1, 2) * has_spares
    names = [f"n{number}" for number in range(1, voters + spares + 1)]
    return [*names[:voters], *["spare"] * has_spares, *names[voters:]]


def _options(rng: Random, size: int) -> list[str]:
    retained = rng.randint(1, 4) * (size + ENTRY_OVERHEAD)
    sizes = {"size": size, "twice": 2 * size, "thrice": 3 * size, "retained": retained}
    return [rng.choice(group).format(**sizes) for group in _OPTIONS if rng.random() < 0.4]


def _repairs(choose: Chooser) -> Iterator[str]:
    """Keep a run from idling without servers or a leader, and from drowning in messages."""
    cluster = choose.cluster
    for node in choose.names:
        if node not in cluster.running and (choose.is_alone or choose.chance(0.2)):
            yield f"restart {node}"
    if not choose.leaders() and cluster.running and choose.chance(0.5 if choose.is_alone else 0.3):
        yield from (made_up.win_election if choose.is_alone else moves.elect)(choose)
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
