"""Tracks when a node last had contact with its cluster."""

from dataclasses import replace

from huffleraft.core import Configuration, Server
from huffleraft.node.runtime.requests.reads import Contact
from tests.huffleraft.core.building import append, appended, follower, leader, receive, vote


def test_a_followers_last_contact_is_its_leaders_last_message() -> None:
    server, _ = receive(follower(term=1), append("1:1", term=1))
    contact = Contact()
    assert contact.last(server, 1.0) is None

    contact.heard(append("1:1", term=1), server, 2.0)
    contact.heard(vote(term=1, source="n3"), server, 3.0)
    assert contact.last(server, 5.0) == 3.0


def test_a_message_from_an_earlier_term_does_not_count_as_contact() -> None:
    server, _ = receive(follower(term=2), append("1:1", term=2))
    contact = Contact()
    contact.heard(append("1:1", term=1), server, 2.0)
    assert contact.last(server, 5.0) is None


def test_a_leaders_last_contact_is_when_a_quorum_had_last_responded() -> None:
    server = with_five_voters(leader("1:1"))
    contact = Contact()
    contact.heard(appended("1:1", 1, term=2, source="n2"), server, 1.0)
    assert contact.last(server, 5.0) is None
    contact.heard(appended("1:1", 1, term=2, source="n3"), server, 2.0)
    assert contact.last(server, 5.0) == 4.0
    contact.heard(appended("1:1", 1, term=2, source="n4"), server, 3.0)
    assert contact.last(server, 5.0) == 3.0
    contact.heard(appended("1:1", 1, term=2, source="n4"), server, 4.0)
    assert contact.last(server, 5.0) == 3.0


def test_only_append_responses_from_voters_count_as_contact_for_a_leader() -> None:
    server = leader("1:1")
    contact = Contact()
    contact.heard(appended("1:1", 1, term=2, source="n9"), server, 1.0)
    contact.heard(vote(term=2, source="n2"), server, 1.0)
    assert contact.last(server, 5.0) is None
    contact.heard(appended("1:1", 1, term=2, source="n2"), server, 1.0)
    assert contact.last(server, 5.0) == 4.0


def test_a_deposed_leaders_last_contact_is_its_last_quorum_or_the_new_leaders_message() -> None:
    contact = Contact()
    contact.heard(appended("1:1", 1, term=2, source="n2"), leader("1:1"), 1.0)
    server, _ = receive(leader("1:1"), append("1:1", term=3))
    assert contact.last(server, 5.0) == 4.0
    contact.heard(append("1:1", term=3), server, 2.0)
    assert contact.last(server, 5.0) == 3.0


def test_a_single_voter_is_always_in_contact() -> None:
    server = leader("1:1")
    alone = replace(server.membership, configuration=Configuration.of({"n1": "n1:1"}))
    assert Contact().last(replace(server, membership=alone), 5.0) == 0.0


def test_a_learners_response_counts_as_contact_once_it_is_promoted() -> None:
    voters, learners = {"n1": "n1:1", "n2": "n2:1"}, {"n3": "n3:1"}
    server = with_configuration(leader("1:1"), Configuration.of(voters, learners))
    contact = Contact()
    contact.heard(appended("1:1", 1, term=2, source="n3"), server, 1.0)
    assert contact.last(server, 5.0) is None

    promoted = with_configuration(server, Configuration.of(voters | learners))
    assert contact.last(promoted, 5.0) == 4.0


def with_five_voters(server: Server) -> Server:
    return with_configuration(server, Configuration.of({f"n{n}": f"n{n}:1" for n in range(1, 6)}))


def with_configuration(server: Server, configuration: Configuration) -> Server:
    return replace(server, membership=replace(server.membership, configuration=configuration))
