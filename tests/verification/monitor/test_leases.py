"""The monitor holds lease reads, and the promises that they rely on, to the proved rules."""

import pytest

from tests.verification.monitor.test_monitor import follow, plant
from tests.verification.monitor.violation import ProtocolViolation
from tests.verification.monitor.worlds import walk

READ = "read n1 by lease"
ELECTED = "cluster n1 n2 n3 lease; elect n1; expire n2 stickiness; expire n3 stickiness"
LEASED = f"{ELECTED}; {READ}; stabilize n1 n2; drop"
"""n1 holds a lease, which relies on n2 alone."""
TRANSFERRED = f"{LEASED}; transfer n1 n2; drop; expire n1 transfer"
EXCHANGE = "deliver n1 -> n2; deliver n2 -> n1"
LEAVING = f"cluster n1 n2 lease; elect n1; configure n1 n2; slow n1; {EXCHANGE}; {EXCHANGE}; drop"
"""n2 is the only voter, but n1 leads until it has stored that configuration."""
JUST_ELECTED = f"cluster n1 n2 lease; campaign n1; {EXCHANGE}; {EXCHANGE}; drop"

NO_QUORUM = "use_lease: lease with a quorum"
EARLY_VOTE = "grant_vote: vote only after a promise ends"
LATE_RESPONSE = f"{ELECTED}; {READ}; deliver n1 -> n2; expire n2 stickiness; deliver n2 -> n1"
LATE_REJECTION = (
    f"{ELECTED}; campaign n2; {READ}; stabilize n1 n2; campaign n3 promised; deliver n2 -> n3"
)
SCENES = {
    "Q06": (NO_QUORUM, f"{LATE_RESPONSE}; {READ}"),
    "Q06b": (NO_QUORUM, f"{ELECTED}; {READ}; {READ}"),
    "Q07": (NO_QUORUM, f"{LEASED}; expire n2 stickiness; {READ}"),
    "Q07b": (NO_QUORUM, f"{LEASED}; configure n1 n1,n3; {READ}"),
    "silent-peers-confirm-a-lease": (NO_QUORUM, f"{ELECTED}; {READ}; {READ}"),
    "lease-never-expires": (NO_QUORUM, f"{LEASED}; expire n2 stickiness; {READ}"),
    "lease-is-taken-although-disabled": (
        NO_QUORUM,
        f"cluster n1 n2; elect n1; {READ}; stabilize; {READ}",
    ),
    "a-lease-outlives-a-transfer": (
        "use_lease: use no lease after TimeoutNow",
        f"{TRANSFERRED}; {READ}",
    ),
    "lease-returns-after-a-transfer": (
        "use_lease: use no lease after TimeoutNow",
        f"{TRANSFERRED}; {READ}; stabilize; {READ}",
    ),
    "lease-relies-on-an-only-voter": (
        "use_lease: rely on no only voter",
        f"{LEAVING}; {READ}; {EXCHANGE}; {READ}",
    ),
    "lease-read-ignores-the-term-start": (
        "confirm_by_lease: commit the read index in the lease's term",
        f"{JUST_ELECTED}; {READ}; {EXCHANGE}; {READ}",
    ),
    "every-read-uses-the-lease": (
        "serve_read: use a round that started after the read",
        f"{LEASED}; read n1",
    ),
    "restarted-server-is-not-sticky": (
        EARLY_VOTE,
        f"{LEASED}; crash n2; restart n2; campaign n3; stabilize n2 n3",
    ),
    "later-term-ends-stickiness": (
        EARLY_VOTE,
        f"{LATE_REJECTION}; deliver n3 -> n2 vote? t3 keep; stabilize n2 n3",
    ),
    "E14": (EARLY_VOTE, f"{LEASED}; campaign n3; stabilize n2 n3"),
}


@pytest.mark.parametrize("name", SCENES)
def test_the_monitor_refuses_a_scene_only_with_the_bug(name, monkeypatch):
    rule, commands = SCENES[name]
    follow(commands)
    plant(name, monkeypatch)

    with pytest.raises(ProtocolViolation) as raised:
        follow(commands)

    assert raised.value.name == rule


def test_only_a_read_without_heartbeats_uses_the_lease():
    s = follow(f"{LEASED}; {READ}; expire n1 lease; {READ}; stabilize").state

    assert (list(s.confirmed), list(s.confirmed_by_lease)) == ([1, 2, 3], [2])


def test_an_only_voter_campaigns_while_its_promise_is_running():
    s = follow(f"{LEAVING}; campaign n2").state

    assert s.won["n2", 3]
    assert s.is_bound("n2", 2)


def test_a_transfer_frees_a_voter_from_its_promise_to_an_earlier_leader():
    first = "cluster n1 n2 n3 lease; elect n1; crash n1; restart n1; elect n2 n1; drop"
    s = follow(f"{first}; transfer n2 n1; deliver n2 -> n1; stabilize n1 n3").state

    assert s.voted["n3", 4, "n1"]
    assert s.is_bound("n3", 2)


@pytest.mark.long
def test_an_exhaustive_search_tries_each_lease(monkeypatch):
    plant("lease-relies-on-an-only-voter", monkeypatch)

    with pytest.raises(ProtocolViolation, match="rely on no only voter"):
        list(walk("lease-members"))
