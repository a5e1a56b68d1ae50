"""The ordinary moves of a generated run. Each yields a few commands, which may be impossible."""

from __future__ import annotations

from collections.abc import Iterator

from huffleraft.compare import made_up
from huffleraft.compare.chooser import Chooser
from huffleraft.core import Timer


def network(choose: Chooser) -> Iterator[str]:
    """Deliver the oldest message on a few links, or inject responses to a server that is alone."""
    if choose.is_alone:
        yield from made_up.respond(choose)
        return
    for _ in range(choose.pick(1, 2, 4, 8)):
        if network := choose.cluster.network:
            source, to = (packet := choose.pick(*network)).source, packet.to
            yield f"deliver {source} -> {to}"


def stabilize(choose: Chooser) -> Iterator[str]:
    """Let some servers, or all, exchange messages until none is left."""
    yield " ".join(["stabilize", *choose.some(choose.names, choose.pick(0, 0.7))])


def elect(choose: Chooser) -> Iterator[str]:
    """Hold a whole election among some servers, or all."""
    node = choose.server().id
    side = choose.some(choose.cluster.running, choose.pick(0, 0.7))
    yield " ".join(["elect", node, *side])


def campaign(choose: Chooser) -> Iterator[str]:
    """Start an election, and leave it unfinished."""
    for node in choose.some(choose.cluster.running, 0.7):
        yield f"expire {node} stickiness"
    yield f"campaign {choose.server().id}{choose.pick('', '', ' promised', ' at once')}"
    for _ in range(choose.pick(0, 2, 4)):
        yield from network(choose)


def propose(choose: Chooser) -> Iterator[str]:
    """Propose a few commands."""
    yield choose.proposal(choose.leader().id, 1, 1, 1, 2, 3, 5, choose.pick(1, 16, 17, 33))


def heartbeat(choose: Chooser) -> Iterator[str]:
    """Expire a heartbeat timer."""
    yield f"expire {choose.leader().id} heartbeat"


def disorder(choose: Chooser) -> Iterator[str]:
    """Deliver any message out of order, duplicate it, or drop it."""
    if network := choose.cluster.network:
        words = choose.pick("deliver {}", "deliver {} keep", "drop {}", "drop {}")
        packet = choose.pick(*network)
        yield words.format(choose.cluster.locate(packet, network))


def repeat(choose: Chooser) -> Iterator[str]:
    """Deliver an old message again."""
    if gone := choose.cluster.gone:
        yield f"repeat {choose.cluster.locate(choose.pick(*gone[-choose.pick(4, 40) :]), gone)}"


def partition(choose: Chooser) -> Iterator[str]:
    """Cut one server off, or heal the network."""
    node = choose.pick(choose.name(), choose.leader().id)
    others = [one for one in choose.names if one != node]
    yield "heal" if choose.cluster.cuts else f"cut {node} | {' '.join(others)}"


def timer(choose: Chooser) -> Iterator[str]:
    """Expire any timer, even one that is not running."""
    yield f"expire {choose.pick(choose.server(), choose.leader()).id} {choose.pick(*Timer).value}"


def quorum_check(choose: Chooser) -> Iterator[str]:
    """Expire the timer of a quorum check."""
    yield f"expire {choose.leader().id} check-quorum"


def disk(choose: Chooser) -> Iterator[str]:
    """Slow a disk down, or let it finish writes."""
    node = choose.pick(choose.server(), choose.leader()).id
    yield choose.pick("slow {}", "slow {}", "fast {}", "flush {} 1", "flush {} 2").format(node)


def crash(choose: Chooser) -> Iterator[str]:
    """Stop a server or save its state machine, and perhaps restart it."""
    node = choose.server().id
    yield choose.pick("crash {}", "crash {} 1", "save {}", "fail {}").format(node)
    if choose.chance(0.5):
        yield f"restart {node}"


def transfer(choose: Chooser) -> Iterator[str]:
    """Request a leadership transfer, and perhaps let it time out."""
    node = choose.leader().id
    yield f"transfer {node}{choose.pick('', f' {choose.name()}')}"
    yield from network(choose)
    if choose.chance(0.5):
        yield f"expire {node} transfer"


def snapshot(choose: Chooser) -> Iterator[str]:
    """Take a snapshot."""
    server = choose.pick(choose.server(), choose.leader())
    yield f"snapshot {server.id} {max(server.last_applied - choose.pick(0, 0, 0, 1, 2), 0)}"


def configure(choose: Chooser) -> Iterator[str]:
    """Request a membership change."""
    server = choose.leader()
    voters, learners = made_up.members(choose, server)
    words = f"configure {server.id} {','.join(voters) or 'nobody'}"
    words += f" learners {','.join(learners)}" * bool(learners)
    yield words + " by force" * choose.chance(0.3)


def read(choose: Chooser) -> Iterator[str]:
    """Request reads from any server."""
    yield f"read {choose.pick(choose.server(), choose.leader()).id} {choose.pick(1, 1, 2)}"


def lease(choose: Chooser) -> Iterator[str]:
    """Request a read by lease, or expire the lease."""
    node = choose.leader().id
    yield choose.pick(*[f"read {node} by lease"] * 4, f"expire {node} lease")
