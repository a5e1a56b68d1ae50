"""When a node last was in touch with its cluster."""

from dataclasses import replace

from huffleraft.core import Configuration, Server
from huffleraft.runtime.requests.reads import Contact
from tests.huffleraft.core.building import append, appended, follower, leader, receive, vote


def test_a_follower_was_in_touch_when_it_last_heard_its_leader_and_nobody_else() -> None:
    server, _ = receive(follower(term=1), append("1:1", term=1))
    contact = Contact()
    assert contact.last(server, 1.0) is None

    contact.heard(append("1:1", term=1), server, 2.0)
    contact.heard(vote(term=1, source="n3"), server, 3.0)
    assert contact.last(server, 5.0) == 3.0


def test_a_word_of_a_former_term_is_no_contact() -> None:
    server, _ = receive(follower(term=2), append("1:1", term=2))
    contact = Contact()
    contact.heard(append("1:1", term=1), server, 2.0)
    assert contact.last(server, 5.0) is None


def test_a_leader_was_in_touch_when_the_last_of_a_quorum_answered() -> None:
    server = of_five(leader("1:1"))
    contact = Contact()
    contact.heard(appended("1:1", 1, term=2, source="n2"), server, 1.0)
    assert contact.last(server, 5.0) is None
    contact.heard(appended("1:1", 1, term=2, source="n3"), server, 2.0)
    assert contact.last(server, 5.0) == 4.0
    contact.heard(appended("1:1", 1, term=2, source="n4"), server, 3.0)
    assert contact.last(server, 5.0) == 3.0
    contact.heard(appended("1:1", 1, term=2, source="n4"), server, 4.0)
    assert contact.last(server, 5.0) == 3.0


def test_only_answers_of_voters_put_a_leader_in_touch() -> None:
    server = leader("1:1")
    contact = Contact()
    contact.heard(appended("1:1", 1, term=2, source="n9"), server, 1.0)
    contact.heard(vote(term=2, source="n2"), server, 1.0)
    assert contact.last(server, 5.0) is None
    contact.heard(appended("1:1", 1, term=2, source="n2"), server, 1.0)
    assert contact.last(server, 5.0) == 4.0


def test_a_deposed_leader_was_in_touch_when_it_last_had_a_quorum_or_heard_the_next_one() -> None:
    contact = Contact()
    contact.heard(appended("1:1", 1, term=2, source="n2"), leader("1:1"), 1.0)
    server, _ = receive(leader("1:1"), append("1:1", term=3))
    assert contact.last(server, 5.0) == 4.0
    contact.heard(append("1:1", term=3), server, 2.0)
    assert contact.last(server, 5.0) == 3.0


def test_a_server_that_is_a_quorum_alone_is_in_touch_with_itself() -> None:
    server = leader("1:1")
    alone = replace(server.membership, configuration=Configuration.of({"n1": "n1:1"}))
    assert Contact().last(replace(server, membership=alone), 5.0) == 0.0


def of_five(server: Server) -> Server:
    everybody = Configuration.of({f"n{n}": f"n{n}:1" for n in range(1, 6)})
    return replace(server, membership=replace(server.membership, configuration=everybody))
