"""What is handed to the leader takes its asker's patience along."""

import math

import msgspec
import pytest

from huffleraft.codec.peer_messages import Forward, Forwarded, Kind
from huffleraft.errors import Overloaded
from huffleraft.runtime.memory_network import MemoryHub
from huffleraft.runtime.peers.message_frames import decode_peer_message, encode_peer_message
from huffleraft.runtime.requests.forwarded_outcomes import decode_outcome, encode_outcome
from huffleraft.runtime.requests.forwarding import Forwarding
from huffleraft.runtime.requests.pending import LocalRequest, PendingRequests
from tests.huffleraft.core.building import follower
from tests.huffleraft.runtime.parts import SWIFT, HandClock, context
from tests.huffleraft.runtime.peers import Mailbox


def sent_by(request: LocalRequest, clock: HandClock) -> Forward:
    """What goes over the wire when n1 hands *request* to n2."""
    hub, inbox = MemoryHub(), Mailbox()
    hub.attach("n1", Mailbox())
    hub.attach("n2", inbox)
    hub.keep("n1", ["n2"])
    forwarding(hub, "n1", clock).forward(request, "n2")
    ((_, message),) = inbox.received
    arrived = decode_peer_message(encode_peer_message(message))
    assert isinstance(arrived, Forward)
    return arrived


def forwarding(hub: MemoryHub, node: str, clock: HandClock) -> Forwarding:
    around = context(follower(), network=hub.network(node), clock=clock)
    return Forwarding(around, PendingRequests(SWIFT, around.space))


@pytest.mark.parametrize("seconds", [0.4, 20.0, 300.0])
@pytest.mark.parametrize("kind", list(Kind))
def test_the_leader_waits_as_long_as_the_asker(seconds: float, kind: Kind) -> None:
    asker, leader = HandClock(), HandClock()
    leader.time += 1000
    request = LocalRequest(b"x", kind, deadline=asker.now() + seconds + 0.1)
    asker.time += 0.1

    forward = sent_by(request, asker)

    taken = forwarding(MemoryHub(), "n2", leader).taken("n1", forward, serve=lambda _: None)
    assert taken.deadline - leader.now() == pytest.approx(seconds, abs=0.002)


@pytest.mark.parametrize("deadline", [0.0, 1e300])
def test_no_patience_is_too_odd_to_be_sent(deadline: float) -> None:
    forward = sent_by(LocalRequest(b"x", Kind.WRITE, deadline=deadline), HandClock())
    assert forward.timeout_ms is not None
    assert math.isfinite(forward.timeout_ms / 1000)


def test_who_does_not_say_is_waited_for_as_the_settings_say() -> None:
    """A node of an earlier version sends no such field, and passes over it where it comes."""
    earlier = msgspec.msgpack.encode(["forward", 7, "write", b"x"])
    forward = decode_peer_message(earlier)
    assert forward == Forward(7, Kind.WRITE, b"x")
    clock = HandClock()
    taken = forwarding(MemoryHub(), "n2", clock).taken("n1", forward, serve=lambda _: None)
    assert taken.deadline == clock.now() + SWIFT.request_timeout

    now = msgspec.msgpack.decode(encode_peer_message(Forward(7, Kind.WRITE, b"x", 5)))
    assert now[:4] == ["forward", 7, "write", b"x"]


def test_a_refusal_says_when_to_come_again_also_if_the_leader_did_not() -> None:
    request = LocalRequest(b"x", Kind.WRITE, deadline=0.0)
    assert told(decode_outcome(encode_outcome(7, Overloaded(2_500)), request, SWIFT)) == 2_500
    earlier = Forwarded(7, "overloaded", b"", 0, 0)
    assert told(decode_outcome(earlier, request, SWIFT)) == 1000 * SWIFT.heartbeat


def told(refusal: object) -> int:
    """Milliseconds after which *refusal* says to come again."""
    assert isinstance(refusal, Overloaded)
    return refusal.retry_after_ms


@pytest.mark.parametrize("kind", list(Kind))
def test_only_forwarded_reads_fail_when_their_leader_is_replaced(kind: Kind) -> None:
    hub = MemoryHub()
    hub.attach("n1", Mailbox())
    hub.attach("n2", Mailbox())
    hub.keep("n1", ["n2"])
    forwarder, request = forwarding(hub, "n1", HandClock()), LocalRequest(b"x", kind, deadline=1e9)
    forwarder.forward(request, "n2")
    forwarder.follow("n2")
    assert not request.finished
    forwarder.follow(None)
    assert request.finished == kind.is_read
