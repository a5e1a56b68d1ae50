"""The vectors reach each possible outcome of each comparison in the specification's handlers.

These tests read only the stored files, so they do not depend on how the modules list their cases.
"""

from itertools import product
from types import SimpleNamespace

import pytest

from tests.verification.spec.recorded_vectors import MODELS, told
from tests.verification.spec.replay_vectors import handler_of

pytestmark = pytest.mark.long

ORDERS = "<=>"
NINE_WAYS = set(product(ORDERS, ORDERS))
ROLES = ("Follower", "Candidate", "Leader")


def order(a, b):
    return "<" if a < b else ">" if a > b else "="


def cases(handler, role=None, term=None):
    """Yield each message of one type with its receiver, optionally for one role or term."""
    for vector in (one for name in MODELS for one in told(name)[1] if handler_of(one) == handler):
        (message,), node = vector["arguments"], vector["before"]["node"]
        case = SimpleNamespace(
            message=message,
            node=node,
            besides=vector["before"]["besides"],
            me=vector["server"],
            term=order(message["term"], node["current_term"]),
            log=[entry["term"] for entry in node["log"]],
            commit=node["commit_index"],
        )
        if role in (None, node["role"]) and term in (None, case.term):
            yield case


def compare_ids(case, index):
    """Compare the candidate's last entry with the receiver's entry at *index*."""
    last = case.message["last_log_id"]
    return order(last["term"], case.log[index - 1] if index else 0), order(last["index"], index)


def configuration(case):
    found = [entry["configuration"] for entry in case.node["log"]]
    return next((one for one in reversed(found) if one["voters"]), None)


def halves(case, servers):
    """Compare *servers* with half of the old voters, if there are any, and half of the voters."""
    sides = (configuration(case)[side] for side in ("old_voters", "voters"))
    return tuple(order(2 * len(set(side) & set(servers)), len(side)) for side in sides if side)


REQUESTS_OF_LEADERS = ("AppendEntriesRequest", "InstallSnapshotRequest", "RoundRequest")
ACKNOWLEDGEMENTS = ("AppendEntriesResponse", "InstallSnapshotResponse")


@pytest.mark.parametrize(
    "handler",
    [
        *REQUESTS_OF_LEADERS,
        *ACKNOWLEDGEMENTS,
        "RequestVoteRequest",
        "RequestVoteResponse",
        "PreVoteRequest",
        "PreVoteResponse",
        "HandleTimeoutNow",
        "RoundResponse",
    ],
)
def test_each_message_arrives_in_each_role_from_each_term(handler):
    expected = set(product(ROLES, ORDERS))
    if handler in REQUESTS_OF_LEADERS:
        expected.remove(("Leader", "="))  # A term has only one leader.
    if handler == "PreVoteRequest":
        expected -= {("Leader", "="), ("Leader", ">")}  # Campaigns.tla has no stickiness.

    assert {(case.node["role"], case.term) for case in cases(handler)} == expected


def test_a_vote_request_has_any_log_in_any_term_after_any_vote():
    def vote(case):
        names = {"Nil": "none", case.me: "own", case.message["source"]: "same"}
        return names.get(case.node["voted_for"], "other")

    found = {
        (case.term, vote(case), compare_ids(case, len(case.log)))
        for case in cases("RequestVoteRequest", "Follower")
    }
    assert found == set(product(ORDERS, ("none", "own", "same", "other"), NINE_WAYS))


def test_a_pre_vote_request_has_any_log_for_a_voter_and_for_a_learner():
    asked = [case for case in cases("PreVoteRequest", "Follower") if case.log]
    learners = [case for case in asked if case.me in configuration(case)["learners"]]
    voters = [case for case in asked if case.me in configuration(case)["voters"]]
    everything = set(product(ORDERS, NINE_WAYS))

    for some in (voters, learners):
        assert {(case.term, compare_ids(case, len(case.log))) for case in some} == everything
    assert {(case.term, compare_ids(case, case.commit)) for case in learners} == everything


def what_is_at(case, index, term):
    """Compare the receiver's entry at *index* with the sender's, which has *term*."""
    if index > len(case.log):
        return "missing"
    if index and not case.log[index - 1]:
        return "compacted"
    return order(case.log[index - 1] if index else 0, term)


def previous(case):
    return what_is_at(case, **case.message["prev_log_id"])


def test_a_request_of_any_length_finds_anything_before_its_entries():
    requests = list(cases("AppendEntriesRequest", "Follower", "="))

    found = {(len(case.message["entries"]), previous(case)) for case in requests}
    assert found == set(product(range(4), (*ORDERS, "missing", "compacted")))
    assert any(not case.log for case in requests)


def test_a_request_of_any_length_has_its_first_new_entry_at_any_place():
    found = set()
    for case in cases("AppendEntriesRequest", "Follower", "="):
        if previous(case) != "=":
            continue
        prev, entries = case.message["prev_log_id"]["index"], case.message["entries"]
        held = [what_is_at(case, prev + k, one["term"]) for k, one in enumerate(entries, 1)]
        place = next((k for k, one in enumerate(held, 1) if one != "="), len(held) + 1)
        new = held[place - 1] if place <= len(held) else "nothing"
        goes_on = len(case.log) > prev + min(place, len(held))
        found.add((len(entries), place, new, goes_on))

    places = [(count, place) for count in (1, 2, 3) for place in range(1, count + 1)]
    expected = {(*at, conflict, more) for at in places for conflict in "<>" for more in (0, 1)}
    expected |= {(*at, "missing", False) for at in places}
    expected |= {(count, count + 1, "nothing", more) for count in range(4) for more in (0, 1)}
    assert found == expected


def ranks(*numbers):
    return tuple(sorted(set(numbers)).index(number) for number in numbers)


ORDERS_OF_THREE = {ranks(*numbers) for numbers in product(range(3), repeat=3)}


def test_the_commit_indexes_and_the_end_of_a_request_are_in_any_order():
    found = set()
    for case in cases("AppendEntriesRequest", "Follower", "="):
        last = case.message["prev_log_id"]["index"] + len(case.message["entries"])
        if previous(case) == "=":
            found.add(ranks(case.commit, case.message["leader_commit"], last))

    assert found == ORDERS_OF_THREE


def test_a_snapshot_ends_anywhere():
    found = set()
    for case in cases("InstallSnapshotRequest", "Follower", "="):
        index, last = case.message["last_included_index"], case.message["last_included"]
        held = what_is_at(case, index, last["term"])
        found.add((order(index, case.commit), held, order(index, len(case.log))))

    assert found >= {(">", held, end) for held in ORDERS for end in "<="}
    assert found >= {(">", "missing", ">"), ("=", "=", "<"), ("<", "=", "<")}
    assert ("<", "compacted", "<") in found


@pytest.mark.parametrize("handler", ACKNOWLEDGEMENTS)
def test_an_acknowledgement_is_old_repeated_or_new_and_of_any_term(handler):
    acks = [case for case in cases(handler, "Leader", "=") if case.message["match"]]
    known, commits, terms = set(), set(), set()
    for case in acks:
        match = case.message["match"]
        known.add(order(match, case.node["match_index"][case.message["source"]]))
        commits.add(order(match, case.commit))
        if match > case.commit:
            terms.add(order(case.log[match - 1], case.node["current_term"]))

    assert (known, commits, terms) == (set(ORDERS), set(ORDERS), set("<="))


def test_a_response_is_for_any_round_and_accepts_or_rejects():
    found = {
        (case.term, order(case.message["read_round"], number), case.message["success"])
        for case in cases("RoundResponse", "Leader")
        if (number := case.besides["round"]["number"])
    }
    assert found == set(product(ORDERS, ORDERS, (False, True)))


def test_a_read_arrives_before_at_and_after_the_first_commit_of_the_term():
    reads = [one for one in told("rounds")[1] if handler_of(one) == "ReadRequest"]
    found = set()
    for node in (one["before"]["node"] for one in reads):
        first = [entry["term"] for entry in node["log"]].index(node["current_term"]) + 1
        found.add(order(node["commit_index"], first))

    assert found == set(ORDERS)


def holders(case):
    match = case.message["match"]
    return [case.me, *(peer for peer, known in case.node["match_index"].items() if known >= match)]


@pytest.mark.parametrize(
    "handler, role, counted",
    [
        ("RequestVoteResponse", "Candidate", lambda case: case.node["votes_granted"]),
        ("PreVoteResponse", "Follower", lambda case: case.besides["promised"]),
        ("AppendEntriesResponse", "Leader", holders),
        ("RoundResponse", "Leader", lambda case: case.besides["round"]["answered"]),
    ],
    ids=["votes", "pre-votes", "entries", "rounds"],
)
def test_a_response_brings_a_count_below_to_and_above_half_of_the_voters(handler, role, counted):
    found, repeated = set(), False
    for case in cases(handler, role, "="):
        source = case.message["source"]
        if case.message.get("vote_granted", case.message.get("success")) and counted(case):
            found.add(halves(case, [*counted(case), source]))
            repeated |= source in counted(case)

    assert found >= {("<",), ("=",), (">",)}
    assert found >= {(">", ">"), (">", "="), ("=", ">")}
    assert repeated
