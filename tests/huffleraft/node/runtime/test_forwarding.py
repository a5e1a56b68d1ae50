"""A request that is forwarded to the leader carries its client's timeout."""

import math

import msgspec
import pytest

from huffleraft.errors import Overloaded
from huffleraft.node.codec.peer_messages import Forward, Forwarded, Kind
from huffleraft.node.runtime.memory_network import MemoryHub
from huffleraft.node.runtime.peers.message_frames import decode_peer_message, encode_peer_message
from huffleraft.node.runtime.requests.forwarded_outcomes import decode_outcome, encode_outcome
from huffleraft.node.runtime.requests.forwarding import Forwarding
from huffleraft.node.runtime.requests.pending import LocalRequest, PendingRequests
from tests.huffleraft.core.building import follower
from tests.huffleraft.node.runtime.harness import FAST, ManualClock, context
from tests.huffleraft.node.runtime.peers import Mailbox


def sent_by(request: LocalRequest, clock: ManualClock) -> Forward:
    """Return the message that n1 sends when it forwards *request* to n2."""
    hub, inbox = MemoryHub(), Mailbox()
    hub.attach("n1", Mailbox())
    hub.attach("n2", inbox)
    hub.keep("n1", ["n2"])
    forwarding(hub, "n1", clock).forward(request, "n2")
    ((_, message),) = inbox.received
    arrived = decode_peer_message(encode_peer_message(message))
    assert isinstance(arrived, Forward)
    return arrived


def forwarding(hub: MemoryHub, node: str, clock: ManualClock) -> Forwarding:
    shared = context(follower(), network=hub.network(node), clock=clock)
    return Forwarding(shared, PendingRequests(FAST, shared.space))


@pytest.mark.parametrize("seconds", [0.4, 20.0, 300.0])
@pytest.mark.parametrize("kind", list(Kind))
def test_the_leader_uses_the_remaining_timeout_of_the_forwarding_node(
    seconds: float, kind: Kind
) -> None:
    forwarder, leader = ManualClock(), ManualClock()
    leader.time += 1000
    request = LocalRequest(b"x", kind, deadline=forwarder.now() + seconds + 0.1)
    forwarder.time += 0.1

    forward = sent_by(request, forwarder)

    taken = forwarding(MemoryHub(), "n2", leader).taken("n1", forward, serve=lambda _: None)
    assert taken.deadline - leader.now() == pytest.approx(seconds, abs=0.002)


@pytest.mark.parametrize("deadline", [0.0, 1e300])
def test_extreme_timeouts_can_be_encoded(deadline: float) -> None:
    forward = sent_by(LocalRequest(b"x", Kind.WRITE, deadline=deadline), ManualClock())
    assert forward.timeout_ms is not None
    assert math.isfinite(forward.timeout_ms / 1000)


def test_a_request_without_a_timeout_gets_the_default_from_the_settings() -> None:
    """A node of an earlier version omits this field, and ignores it when it is present."""
    earlier = msgspec.msgpack.encode(["forward", 7, "write", b"x"])
    forward = decode_peer_message(earlier)
    assert forward == Forward(7, Kind.WRITE, b"x")
    clock = ManualClock()
    taken = forwarding(MemoryHub(), "n2", clock).taken("n1", forward, serve=lambda _: None)
    assert taken.deadline == clock.now() + FAST.request_timeout

    now = msgspec.msgpack.decode(encode_peer_message(Forward(7, Kind.WRITE, b"x", 5)))
    assert now[:4] == ["forward", 7, "write", b"x"]


def test_an_overloaded_refusal_has_a_retry_delay_even_if_the_leader_sent_none() -> None:
    request = LocalRequest(b"x", Kind.WRITE, deadline=0.0)
    assert (
        retry_after_ms(decode_outcome(encode_outcome(7, Overloaded(2_500)), request, FAST)) == 2_500
    )
    earlier = Forwarded(7, "overloaded", b"", 0, 0)
    assert retry_after_ms(decode_outcome(earlier, request, FAST)) == 1000 * FAST.heartbeat


def retry_after_ms(refusal: object) -> int:
    """Return the retry delay of *refusal*, in milliseconds."""
    assert isinstance(refusal, Overloaded)
    return refusal.retry_after_ms


@pytest.mark.parametrize("kind", list(Kind))
def test_only_forwarded_reads_fail_when_their_leader_is_replaced(kind: Kind) -> None:
    hub = MemoryHub()
    hub.attach("n1", Mailbox())
    hub.attach("n2", Mailbox())
    hub.keep("n1", ["n2"])
    forwarder, request = (
        forwarding(hub, "n1", ManualClock()),
        LocalRequest(b"x", kind, deadline=1e9),
    )
    forwarder.forward(request, "n2")
    forwarder.follow("n2")
    assert not request.finished
    forwarder.follow(None)
    assert request.finished == kind.is_read
