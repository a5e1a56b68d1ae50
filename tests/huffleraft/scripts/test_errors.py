"""A bad or impossible command raises ScriptError, explains the problem and changes nothing."""

import re

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from huffleraft.core import Timer
from huffleraft.scripts import Scenario, ScriptError, compounds
from huffleraft.scripts.scenario import COMMANDS
from tests.huffleraft.scripts.helpers import after, state_of

BUSY = "cluster n1 n2 n3 spare n4 lease; elect n1; crash n3; propose n1"


@pytest.mark.long
@pytest.mark.parametrize(
    "line,message",
    [
        ("cluster n1", "only one 'cluster'"),
        ("propose", "a server is missing; usage: propose n1 [COUNT [size BYTES]]"),
        ("propose n9", "there is no server 'n9'; the servers are n1, n2, n3, n4"),
        ("propose n3", "n3 is down; start it with 'restart n3'"),
        ("propose n1 -1", "the count must be a whole number from 1 to 100, not '-1'"),
        ("propose n1 101", "from 1 to 100"),
        ("propose n1 ²", "whole number"),
        ("propose n1 1 2", "unexpected '2'"),
        ("propose n1 1 size 10001", "the size must be a whole number from 0 to 10,000"),
        ("inject n1", "the event is missing"),
        ("inject n1 {", "the event must be JSON, such as"),
        ("inject n1 " + "[" * 5000, "the event must be JSON"),
        ('inject n1 {"type": "StorageFailed", "reason": "\\ud800"}', "the event must be JSON"),
        ('inject n1 {"type": "Woke"}', 'event.type is "Woke", but must be one of Received, '),
        ('inject n1 {"type": "Received"}', "event.message is null, but must be an object"),
        ('inject n1 {"type": "ReadRequested", "refs": [1.5]}', "event.refs[0] is 1.5, but must"),
        ('inject n1 {"type": "Persisted", "write": -1}', "from 0 to 9,007,199,254,740,991"),
        ('inject n1 {"type": "Persisted", "write": 9}', "write 9 of n1 is not durable"),
        ('inject n1 {"type": "SnapshotTaken", "index": 3}', "only up to index 2"),
        ("propose n1 crash x", "the number of effects must be"),
        ("wait " + "9" * 1000, "from 0 to 1,000,000,000, not '" + "9" * 37 + "...'"),
        ("fail n1 " + "x" * 10_000, "longer than 10,000 characters"),
        ("expire n1 egg", "there is no timer 'egg'; the timers are election, "),
        ("deliver n1 n2", "expected '->' after n1"),
        ("deliver n1 -> n1", "no link from n1 to itself"),
        ("deliver n2 -> n1", "no message is in flight from n2 to n1"),
        ("deliver n1 -> n2 2", "no message that matches '2' is in flight"),
        ("deliver n1 -> n2 0", "a message's position must be a whole number from 1"),
        ("repeat n1 -> n4", "no message was delivered or dropped from n1 to n4"),
        ("append n2 -> n1 1", "n2 is not a leader"),
        ("append n1 -> n2 4", "the index must be a whole number from 0 to 3"),
        ("snapshot n1 3", "n1 has applied entries only up to index 2"),
        ("configure n1 n1,,n2", "there is no server ''"),
        ("transfer n1 <b>", "'<b>' is not the name of a server"),
        ("restart n1", "n1 is already running"),
        ("crash n3", "n3 is down"),
        ("elect n2 n3", "n3 is down"),
        ("stabilize n1 n9", "there is no server 'n9'"),
        ("cut n1 | n2 n1", "n1 is named twice"),
        ("cut n1 |", "a server is missing"),
        ("slow n1 n9", "there is no server 'n9'"),
        ("log n2 1:1", "'log' must come before"),
    ],
    ids=lambda text: text[:24],
)
def test_a_bad_command_is_explained_and_changes_nothing(line, message):
    scenario = after(BUSY)
    before, records = state_of(scenario), len(scenario.cluster.records)

    with pytest.raises(ScriptError, match=re.escape(message)):
        scenario.execute(line)

    assert (state_of(scenario), len(scenario.cluster.records)) == (before, records)


@pytest.mark.parametrize(
    "commands,message",
    [
        ("cluster", "expected n1"),
        ("cluster n1 n3", "in order, so not n3 here"),
        ("cluster n1 spare", "expected n2"),
        ("cluster " + " ".join(f"n{number}" for number in range(1, 17)), "at most 15 servers"),
        ("cluster n1 batch 0", "the batch size must be"),
        ("cluster n1 speed=3", "there is no limit 'speed'; the limits are entries_per_append, "),
        ("cluster n1 appends_in_flight=0", "it must be at least 1"),
        ("cluster n1; campaign n1 at once", "needs a second server"),
        ("cluster n1; log n1 2:1", "every log begins with 1:1"),
        ("cluster n1; log n1 1:1 3:1", "expected 2:TERM, not '3:1'"),
        ("cluster n1; log n1 1:1 2:3 3:2", "the term of entry 3 must be a whole number from 3"),
        ("cluster n1; log n1 1:1 2:3 term 2", "the server's term must be a whole number from 3"),
        ("cluster n1 spare n2; log n2 1:1", "n2 is a spare"),
        ("cluster n1 n2; log n1 1:1 2:1 3:3; log n2 1:1 2:2 3:3", "differs before it"),
    ],
    ids=lambda text: text[:24],
)
def test_a_bad_setup_is_explained(commands, message):
    with pytest.raises(ScriptError, match=re.escape(message)):
        after(commands)


def test_stabilize_gives_up_after_its_last_round(monkeypatch):
    monkeypatch.setattr(compounds, "MAX_ROUNDS", 2)
    with pytest.raises(ScriptError, match="still sending messages after 2 rounds"):
        after("cluster n1 n2 n3; elect n1")


# Most generated commands are well-formed, so that runs reach many different states.
SERVER = st.sampled_from(["n1", "n2", "n3", "n4"])
NUMBER = st.sampled_from(["0", "1", "1", "2", "3", "9", "1000000000"])
PARTS = {
    "S": SERVER,
    "N": NUMBER,
    "T": st.sampled_from([timer.value for timer in Timer]),
    "L": st.lists(SERVER, min_size=1, max_size=4).map(",".join),
}
FORMS = [
    "elect S", "elect S S", "stabilize", "stabilize S S", "campaign S", "expire S T", "wait N",
    "propose S N", "read S N", "read S by lease", "configure S L", "configure S nobody",
    "configure S L learners L by force", "transfer S", "transfer S S", "transfer S n9",
    "deliver S -> S", "deliver S -> S N keep", "drop", "drop S -> S N", "delay S -> S",
    "repeat S -> S N", "cut S -> S", "cut S | S S", "heal", "slow S", "fast S", "flush S N",
    "fail S", "snapshot S", "snapshot S N", "save S", "crash S N", "restart S", "show S",
]  # fmt: skip
JUNK = st.sampled_from(["n0", "-1", "1.5", "٣", "9" * 30, "->", "|", "crash", "keep", "1:1", ","])
WORD = st.one_of(JUNK, SERVER, NUMBER, st.text(max_size=4))


@st.composite
def commands(draw):
    words = [draw(PARTS[w]) if w in PARTS else w for w in draw(st.sampled_from(FORMS)).split()]
    match draw(st.integers(0, 9)):
        case 6:
            words += ["crash", draw(NUMBER)]
        case 7:
            words.insert(draw(st.integers(0, len(words))), draw(WORD))
        case 8:
            del words[draw(st.integers(0, len(words) - 1))]
        case 9:  # `append` makes up a message, so it may break an invariant
            name = draw(st.sampled_from([name for name in COMMANDS if name != "append"]))
            words = [name, *draw(st.lists(WORD, max_size=4))]
    return " ".join(words)


@pytest.mark.long
@settings(max_examples=settings().max_examples // 2, deadline=None)
@given(st.lists(commands(), min_size=20, max_size=40))
def test_any_command_runs_or_raises_script_error_and_changes_nothing(lines):
    scenario = after(BUSY, check_steps=False)
    for line in lines:
        before = scenario.copy()
        try:
            scenario.execute(line)
        except ScriptError:
            assert vars(scenario.cluster) == vars(before.cluster), line


@pytest.mark.long
@settings(deadline=None)
@given(st.lists(st.one_of(WORD, st.sampled_from(["spare", "batch", "promotion_lag=", "2:2"]))))
def test_any_setup_runs_or_raises_script_error(words):
    for scenario, start in (Scenario(), "cluster n1 "), (after("cluster n1"), "log n1 1:1 "):
        try:
            scenario.execute(start + " ".join(words))
        except ScriptError:
            continue
        scenario.execute("elect n1")
