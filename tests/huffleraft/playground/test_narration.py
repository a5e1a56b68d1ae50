"""The sentence for a step gives its reason, and stays true when a bug is on."""

import pytest

from huffleraft.playground import stories
from tests.huffleraft.playground.walks import call, frames_of, last, lines

THREE = "cluster n1 n2 n3"
LEADER = f"{THREE}; elect n1"
WRITE = f"{LEADER}; propose n1"
RIVALS = f"{THREE}; campaign n1 at once; campaign n2 at once; deliver n1 -> n3; deliver n2 -> n3"
BEHIND = (
    f"{THREE}; log n2 1:1 2:2; log n1 1:1 2:1 3:1 term 2; campaign n1 at once; deliver n1 -> n2"
)
DEPOSED = f"{WRITE}; drop; elect n2 n3; expire n2 heartbeat; deliver n2 -> n1 append t3"
STALLED = f"{WRITE}; drop; expire n1 heartbeat; deliver n1 -> n2" + (
    "; deliver n2 -> n1 keep; expire n1 check-quorum" * 17
)

SENTENCES = [
    (STALLED, None, "steps down, because the followers that it needs respond but store nothing."),
    (f"{STALLED}; expire n1 election", None, "n1 lets the others campaign first"),
    (f"{THREE}; campaign n1", None, "asks whether the others would vote for it in term 2."),
    (f"{THREE} spare n4; campaign n4", None, "does not campaign, because it is not a voter."),
    (f"{LEADER}; campaign n2; deliver n2 -> n3", None, "because it has recently heard from the"),
    (f"{LEADER}; campaign n2; deliver n2 -> n3", "E14", "although it has recently heard from"),
    (RIVALS, None, "n3 refuses to vote for n2, because it has voted for n1 in this term."),
    (RIVALS, "E03b", "n3 votes for n2, although it has voted for n1 in this term."),
    (BEHIND, None, "refuses to vote for n1, because its own log ends in a later term (2:2 against"),
    (BEHIND, "E04", "votes for n1, although its own log ends in a later term"),
    (f"{RIVALS}; deliver n3 -> n1", None, "2 of the 3 voters. That is a majority, so it becomes"),
    (
        RIVALS.replace(";", "; slow n3;", 1),
        None,
        "Its refusal of a vote waits until write #1 is durable.",
    ),
    (f"{WRITE}; slow n2; deliver n1 -> n2", None, "Its acknowledgement waits until write #3"),
    (f"{WRITE}; slow n2; deliver n1 -> n2", "acknowledged-early", "although write #3 is not"),
    (f"{WRITE}; slow n2; deliver n1 -> n2; flush n2", None, "can therefore go to n1."),
    (f"{WRITE}; slow n2; deliver n1 -> n2; crash n2", None, "still writing: entry 3:2."),
    (f"{WRITE}; deliver n1 -> n2; deliver n2 -> n1", None, "so it commits the entry. n1 replies"),
    (
        f"{LEADER}; slow n1; propose n1; deliver n1 -> n2; deliver n2 -> n1",
        "C07",
        "its own copy of entry 3:2, although that copy is not durable yet. That makes 2 of the 3",
    ),
    (f"{WRITE}; deliver n1 -> n2 keep; deliver n1 -> n2", None, "already has entry 3:2 from n1"),
    (f"{WRITE}; deliver n1 -> n2; repeat n1 -> n2 [3:2]", None, "repeats an old message. n2 al"),
    (f"{WRITE}; deliver n1 -> n2 crash 1", None, "n2 loses power during this step, and restarts."),
    (f"{WRITE}; drop; expire n1 heartbeat; deliver n1 -> n2", None, "its log ends at index 2."),
    (f"{WRITE}; crash n2; deliver n1 -> n2", None, "does not reach n2, because n2 is down."),
    (DEPOSED, None, "sees the later term 3 in n2's message with entry 3:3, so it steps down."),
    (DEPOSED, None, "the outcome of the write x=1 is unknown"),
    (DEPOSED, "X03", "n1 refuses the write x=1"),
    (f"{LEADER}; propose n2", None, "because it is not the leader (n1 is, as far as it knows)."),
    (f"{THREE}; read n2", None, "because it is not the leader and does not know who is."),
    (f"{WRITE}; stabilize; read n1; deliver n1 -> n2; deliver n2 -> n1", None, "returns x=1."),
    (f"{LEADER}; read n1", "Q03", "n1 does not check with any other server."),
    (f"{LEADER}; configure n1 n1,n2", None, "need a majority of the old and of the new voters."),
    (f"{LEADER}; configure n1 n1,n2; configure n1 n1", "M02", "although the previous change"),
    (f"{LEADER}; transfer n1 n2; deliver n1 -> n2", None, "because n1 has asked it to take over."),
    (f"{WRITE}; stabilize; snapshot n2", None, "so it can discard entries 1:1 and 2:2."),
    (LEADER + "; expire n1 check-quorum" * 2, None, "steps down, because since its last check"),
    (LEADER + "; expire n1 check-quorum" * 2, "E20", "remains leader, although"),
]


@pytest.mark.long
@pytest.mark.parametrize("script, bug, expected", SENTENCES, ids=range(len(SENTENCES)))
def test_the_sentence_gives_the_reason(script, bug, expected):
    assert expected in last(script, bug)["sentence"]


@pytest.mark.parametrize(
    "bug, expected",
    [
        (None, "is on 3 of the 5 voters, but a leader never commits an earlier term's entry"),
        ("C01", "It commits the entry, although the entry is from an earlier term."),
    ],
)
def test_figure_8_turns_on_the_commit_rule(bug, expected):
    script = list(stories.load()["figure-8"].script)
    index = next(i for i, f in enumerate(frames_of(script, bug)) if expected in f["sentence"])
    first = call("code", script, bug=bug, frame=index)["functions"][0]
    assert (first["name"], first["file"]) == ("advance_commit_index", "huffleraft/core/commit.py")
    assert "L.4" in [rule["id"] for rule in first["rules"]]
    source = dict(enumerate(first["lines"], first["first_line"]))
    assert source[first["ran"][-1]].strip().startswith("return replace" if bug else "return server")
    patched = ["if index <= server.commit_index:"] if bug else []
    assert [source[number].strip() for number in first["patched"]] == patched


@pytest.mark.parametrize(
    "script, bug, names",
    [
        (RIVALS, None, ["handle_request_vote_request"]),
        (BEHIND, None, ["handle_request_vote_request", "update_term", "is_up_to_date"]),
        (BEHIND, "E04", ["is_up_to_date", "handle_request_vote_request"]),
        (WRITE, "C01", ["client_request"]),
        (f"{LEADER}; campaign n2", None, ["timeout"]),
        (f"{LEADER}; campaign n2; deliver n2 -> n3", None, ["_receive"]),
        (f"{THREE}; crash n1; restart n1", None, ["recover"]),
    ],
    ids=range(7),
)
def test_the_code_view_leads_with_the_function_that_decided(script, bug, names):
    frame = len(frames_of(script, bug)) - 1
    functions = call("code", lines(script), bug=bug, frame=frame)["functions"]
    assert [function["name"] for function in functions][: len(names)] == names
    assert all(function["ran"] for function in functions)
    assert not any("policies" in function["file"] for function in functions)


def test_no_code_runs_when_time_passes():
    assert call("code", [THREE, "wait 5"], frame=1) == {"functions": []}
