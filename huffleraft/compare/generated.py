"""Generates scripts from seeds. A run is a random series of moves, each of a few commands.

Each run has its own limits, and leaves out many kinds of move, so that the others add up to
situations that an even mixture would rarely reach (swarm testing).
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import takewhile
from random import Random
from typing import Final, NamedTuple, TypeAlias

from huffleraft.compare import made_up, outages
from huffleraft.compare.chooser import LOG_MAX, Chooser
from huffleraft.core import Timer
from huffleraft.core.batches import size_in_request
from huffleraft.core.policies.batching import REPEATED_BYTES
from huffleraft.core.policies.pace import FIRST_APPEND_BYTES, SMALL_APPEND_BYTES, SMALLEST_ENTRY_LOAD
from huffleraft.scripts.arguments import MAX_SIZE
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

_ROOMY: Final = (
    "batch 64 bytes_per_append=99999 catch_up_bytes=99999 command_bytes=9999 "
    "uncommitted_bytes=999999 bytes_in_flight=99999"
)
_PACE_TIMERS: Final = ("heartbeat", "check-quorum")

NETWORK_MAX: Final = 100
"""Once more messages are in flight, all are dropped."""


def _network(choose: Chooser) -> Iterator[str]:
    for _ in range(choose.pick(1, 2, 4, 8)):
        if network := choose.cluster.network:
            source, to = (packet := choose.pick(*network)).source, packet.to
            yield f"deliver {source} -> {to}"


def _stabilize(choose: Chooser) -> Iterator[str]:
    yield " ".join(["stabilize", *choose.some(choose.names, choose.pick(0, 0.7))])


def _elect(choose: Chooser) -> Iterator[str]:
    node = choose.server().id
    side = choose.some(choose.cluster.running, choose.pick(0, 0.7))
    yield " ".join(["elect", node, *side])


def _campaign(choose: Chooser) -> Iterator[str]:
    for node in choose.some(choose.cluster.running, 0.7):
        yield f"expire {node} stickiness"
    yield f"campaign {choose.server().id}{choose.pick('', '', ' promised', ' at once')}"
    for _ in range(choose.pick(0, 2, 4)):
        yield from _network(choose)


def _propose(choose: Chooser) -> Iterator[str]:
    yield choose.proposal(choose.leader().id, 1, 1, 1, 2, 3, 5, choose.pick(1, 16, 17, 33))


def _fill(choose: Chooser) -> Iterator[str]:
    """Propose a command that brings the last few entries exactly to a limit, or just past it."""
    server = choose.leader()
    log, limits = server.log, server.limits
    entries = log.between(log.last_index - choose.pick(0, 1, 1, 2, 3) + 1, log.last_index)
    bounds = [limits.bytes_per_append, limits.catch_up_bytes, limits.uncommitted_bytes]
    bounds = [bound for bound in bounds if bound < MAX_SIZE] * 3
    bound = choose.pick(*bounds, REPEATED_BYTES, SMALL_APPEND_BYTES, FIRST_APPEND_BYTES)
    size = bound - sum(map(size_in_request, entries)) + choose.pick(0, 1)
    if size >= 0 and log.last_index < LOG_MAX:
        yield f"propose {server.id} 1 size {size}"


def _burst(choose: Chooser) -> Iterator[str]:
    """Propose more than fits into a first append, and let some round trips pass."""
    leader, load = choose.leader(), max(choose.sizes[0], SMALLEST_ENTRY_LOAD)
    yield choose.proposal(leader.id, *(total // load + 1 for total in (2048, 4096, 8192, 12288)))
    for _ in range(choose.pick(0, 1, 2, 3, 4)):
        for packet in list(choose.cluster.network):
            yield f"deliver {packet.source} -> {packet.to}"
        yield from choose.some([f"expire {leader.id} {one}" for one in _PACE_TIMERS], 0.25)


def _heartbeat(choose: Chooser) -> Iterator[str]:
    yield f"expire {choose.leader().id} heartbeat"


def _disorder(choose: Chooser) -> Iterator[str]:
    if network := choose.cluster.network:
        words = choose.pick("deliver {}", "deliver {} keep", "drop {}", "drop {}")
        packet = choose.pick(*network)
        yield words.format(choose.cluster.locate(packet, network))


def _repeat(choose: Chooser) -> Iterator[str]:
    if gone := choose.cluster.gone:
        yield f"repeat {choose.cluster.locate(choose.pick(*gone[-choose.pick(4, 40) :]), gone)}"


def _partition(choose: Chooser) -> Iterator[str]:
    node = choose.pick(choose.name(), choose.leader().id)
    others = [one for one in choose.names if one != node]
    yield "heal" if choose.cluster.cuts else f"cut {node} | {' '.join(others)}"


def _timer(choose: Chooser) -> Iterator[str]:
    yield f"expire {choose.pick(choose.server(), choose.leader()).id} {choose.pick(*Timer).value}"


def _quorum_check(choose: Chooser) -> Iterator[str]:
    yield f"expire {choose.leader().id} check-quorum"


def _disk(choose: Chooser) -> Iterator[str]:
    node = choose.pick(choose.name(), choose.leader().id)
    yield choose.pick("slow {}", "slow {}", "fast {}", "flush {} 1", "flush {} 2").format(node)


def _crash(choose: Chooser) -> Iterator[str]:
    node = choose.server().id
    yield choose.pick("crash {}", "crash {} 1", "save {}", "fail {}").format(node)
    if choose.chance(0.5):
        yield f"restart {node}"


def _transfer(choose: Chooser) -> Iterator[str]:
    node = choose.leader().id
    yield f"transfer {node}{choose.pick('', f' {choose.name()}')}"
    yield from _network(choose)
    if choose.chance(0.5):
        yield f"expire {node} transfer"


def _snapshot(choose: Chooser) -> Iterator[str]:
    server = choose.pick(choose.server(), choose.leader())
    yield f"snapshot {server.id} {max(server.last_applied - choose.pick(0, 0, 0, 1, 2), 0)}"


def _configure(choose: Chooser) -> Iterator[str]:
    server = choose.leader()
    voters, learners = made_up.members(choose, server)
    words = f"configure {server.id} {','.join(voters) or 'nobody'}"
    words += f" learners {','.join(learners)}" * bool(learners)
    yield words + " by force" * choose.chance(0.3)


def _read(choose: Chooser) -> Iterator[str]:
    yield f"read {choose.pick(choose.server(), choose.leader()).id} {choose.pick(1, 1, 2)}"


def _lease(choose: Chooser) -> Iterator[str]:
    node = choose.leader().id
    yield choose.pick(*[f"read {node} by lease"] * 4, f"expire {node} lease")


class Topic(NamedTuple):
    """The *moves* that a topic stresses, its *runs* in each round, and the moves in each of them.

    Each run takes one of the *options*, which overrides those that it has chosen at random.
    """

    moves: tuple[Move, ...]
    runs: int = 5
    length: int = 50
    options: tuple[str, ...] = ("",)


TOPICS: Final = {
    "elections and replication": Topic((_campaign, _elect, _disorder, _repeat, _partition)),
    "timers, disks and restarts": Topic((_timer, _quorum_check, _disk, _crash)),
    "leadership transfer": Topic((_transfer,), runs=3),
    "snapshots": Topic((_snapshot, outages.fall_behind)),
    "membership": Topic((_configure,), runs=8),
    "reads": Topic((_read, _read, _read, _disk, outages.unanswered_read)),
    "leases": Topic((_lease,)),
    "identities and cluster versions": Topic(
        (made_up.change, made_up.change, made_up.report, _fill),
        options=("", "batch 8", "batch 8 bytes_per_append=1500 catch_up_bytes=1500"),
    ),
    "messages that no correct peer sends": Topic((made_up.message,), runs=16, length=35),
    "large appends": Topic(
        (_burst, _burst, _fill, _quorum_check),
        runs=8,
        length=20,
        options=(_ROOMY, _ROOMY, f"{_ROOMY} bytes_per_append=6144 catch_up_bytes=8192"),
    ),
    "slow and silent peers": Topic((outages.endure,), runs=14, length=4),
}
"""A run has the moves of its topic, and some of those of the earlier topics."""


def generate(name: str, seed: int, scenario: Scenario) -> Iterator[str]:
    """Yield the commands of a run. Execute each in *scenario* before you ask for the next."""
    rng, topic = Random(f"{name} {seed}"), TOPICS[name]
    weights = _weights(rng, name)
    size = rng.choice((2, 2, 128, 512, 1024, 2048))
    words = [*_servers(rng, has_spares=_configure in weights), *_options(rng, size)]
    words += [rng.choice(topic.options), "lease" * (_lease in weights)]
    yield " ".join(["cluster", *filter(None, words)])

    sizes = rng.choice(((size,), (size, size, size + 1, size - 1, 2 * size, 0)))
    choose = Chooser(rng, scenario.cluster, sizes)
    if made_up.change in weights:
        yield from made_up.named_machine(choose)
    yield "elect n1"
    for move in rng.choices(list(weights), list(weights.values()), k=topic.length):
        yield from _repairs(choose)
        yield from move(choose)
    yield from _reveal(choose)


def _weights(rng: Random, name: str) -> dict[Move, float]:
    """Choose the moves of a run on the topic *name*, and how likely each is."""
    weights: dict[Move, float] = {_network: 6, _stabilize: 2, _propose: 2, _heartbeat: 1.5}
    for earlier in takewhile(lambda one: one != name, TOPICS):
        for move in TOPICS[earlier].moves:
            weights[move] = rng.choice((0, 0, 0, 0, 0.3, 1, 2))
    own = TOPICS[name].moves
    total = sum(weights.values()) * (1 if TOPICS[name].length <= 20 else 0.4)
    weights |= {move: total * own.count(move) / len(own) for move in own}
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
        if node not in cluster.running and (not cluster.running or choose.chance(0.2)):
            yield f"restart {node}"
    if not choose.leaders() and choose.chance(0.3):
        yield from _elect(choose)
    if len(cluster.network) > NETWORK_MAX:
        yield "drop"
    if not cluster.running:
        yield f"restart {choose.name()}"


def _reveal(choose: Chooser) -> Iterator[str]:
    """End a run with events whose effects show the state that has not had any yet."""
    for leader in choose.leaders():
        yield f"expire {leader.id} heartbeat"
    for node in choose.cluster.running:
        yield f"fail {node}"
