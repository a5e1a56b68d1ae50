"""Stalls are found without luck and are explained, and waste gets advice."""

import re

import pytest

from huffleraft.lab import check_stage, solution
from tests.lab.designs import lossy_queues, ticks
from tests.lab.edits import edited, mistaken, server_from
from tests.lab.mistakes import MISTAKES, SEND_VOTE
from tests.lab.variants import FORWARDS, VARIANTS

pytestmark = pytest.mark.long

TIMEOUT = "self.host.random.uniform(*ELECTION_MS)"


@pytest.mark.parametrize(
    "edits, design",
    [
        *(((TIMEOUT, f"self.host.random.randint({low}, {2 * low})"), None) for low in (150, 500)),
        *((VARIANTS[name], None) for name in ("slow-timers", "pre-vote")),
        ((), ticks),
    ],
)
def test_a_split_vote_is_forced_whatever_the_timers(edits, design, tmp_path, monkeypatch):
    monkeypatch.setattr("huffleraft.lab.shrink.SHRINK_STEPS", 0)
    source = edited(edits, mistaken(MISTAKES["asks-again-in-the-same-term"]))
    server = server_from(source, tmp_path)
    explanation = check_stage(design(server) if design else server, 1, range(10, 30, 2))
    assert "asks for votes again without starting a new term" in explanation


@pytest.mark.parametrize(
    "name, clue",
    [
        ("refusals-restart-a-fixed-timer", "# after any request"),
        ("never-backs-up", "keeps sending a request that was rejected"),
        ("old-leader-has-no-timer", None),  # It refuses votes too, but rightly.
    ],
)
def test_a_stall_is_short_and_shows_timers_and_a_clue(name, clue, tmp_path):
    explanation = check_stage(server_from(mistaken(MISTAKES[name]), tmp_path), 2)
    assert "sets the timer 'election'" in explanation
    assert len(re.findall(r" \d+\. n\d", explanation)) <= 25
    said = explanation.partition("A clue:")[2]
    assert clue in said if clue else not said


def test_a_server_without_a_timer_is_warned_before_that_stalls_a_stage(tmp_path):
    advice = []
    server = server_from(mistaken(MISTAKES["old-leader-has-no-timer"]), tmp_path)
    assert check_stage(server, 1, range(12), advise=advice.append) is None
    assert ["has no timer set" in one for one in advice] == [True]


def test_lossy_queues_get_advice_and_pass():
    advice, server = [], lossy_queues(solution.Server, odds=0.4)
    assert check_stage(server, 5, range(10, 20), advise=advice.append) is None
    assert any("a queue in the server" in one for one in advice)


WASTE = {
    "whole log in every heartbeat": (
        *VARIANTS["whole-batches"],
        *("self.next_index[peer] - 1\n", "self.snapshot.last_included_index\n"),
    ),
    "heartbeats a second": ("HEARTBEAT_MS = 50", "HEARTBEAT_MS = 10"),
    "saved an unchanged state": ("has lost.\n", "has lost.\n        self.persist()\n"),
    "when it refuses a vote": (SEND_VOTE, SEND_VOTE + "        self.reset_election_timer()\n"),
    "terms without faults": ("(150, 300)", "(150, 153)"),
    "duplicates forwarded commands": FORWARDS,
    "an old leader with a failure": ("False, index=self.last_index()", "True, index=0"),
    "does not repeat": ("self.host.random.uniform", "__import__('random').Random().uniform"),
}


@pytest.mark.parametrize("words", WASTE)
def test_waste_gets_its_own_advice_and_passes(words, tmp_path):
    advice = []
    server = server_from(edited(WASTE[words]), tmp_path)
    # Few commands go to followers, so only some runs duplicate a forwarded one.
    stage, seeds = (3, range(45, 55)) if "forwarded" in words else (4, range(12))
    if "terms" in words:  # About one run in ten needs that many.
        seeds = range(24, 36)
    assert check_stage(server, stage, seeds, advise=advice.append) is None
    assert [words in one for one in advice] == [True], advice
