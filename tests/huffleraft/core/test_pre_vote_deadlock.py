"""Pre-votes must pass on a later term, or two servers can refuse each other for ever (§9.6).

Chapter 8 of the book shows this scene.
"""

import pytest

from huffleraft.core import Leader, PreVoteRequest, PreVoteResponse, Send, rules
from huffleraft.core.election import is_up_to_date
from huffleraft.scripts import Scenario


def better_log_in_an_old_term():
    scenario = Scenario()
    for command in (
        "cluster n1 n2 n3",
        "log n1 1:1 2:2 3:2 term 2",
        "log n2 1:1 2:2 term 9",
        "crash n3",
    ):
        scenario.execute(command)
    return scenario


@pytest.mark.parametrize("first", ["elect n1 n2", "elect n2 n1"], ids=["refusal", "request"])
def test_9_6_a_later_term_is_adopted_from_a_pre_vote(first):
    scenario = better_log_in_an_old_term()

    scenario.execute(first)
    assert scenario.cluster["n1"].current_term == 9

    scenario.execute("elect n1 n2")
    assert isinstance(scenario.cluster["n1"].role, Leader)


def test_nobody_is_elected_if_pre_votes_never_change_a_term(monkeypatch):
    def receive_without_adopting(server, message, receive=rules._receive):
        if message.term > server.current_term and isinstance(message, PreVoteRequest):
            granted = is_up_to_date(server, message.last_log_id)
            return server, (
                Send(message.source, PreVoteResponse(server.id, server.current_term, granted)),
            )
        if message.term > server.current_term and isinstance(message, PreVoteResponse):
            return server, ()
        return receive(server, message)

    monkeypatch.setattr(rules, "_receive", receive_without_adopting)
    scenario = better_log_in_an_old_term()

    for command in ["elect n1 n2", "elect n2 n1"] * 3:
        scenario.execute(command)

    assert [scenario.cluster[node].current_term for node in ("n1", "n2")] == [2, 9]
