"""Each lamp lights and each kind of damage is reported, and a run goes on afterwards.

`test_stories.py` checks the damage at the end of each story.
"""

from dataclasses import replace
from pathlib import Path

import pytest

from huffleraft.core import ClientRequested, Entry, Persist, step
from huffleraft.core.invariants import InvariantViolation
from huffleraft.playground import api, bugs, run, stories
from huffleraft.playground.lamps import LAMPS
from huffleraft.scripts import Scenario, cluster
from tests.huffleraft.playground.walks import call, last, lines

LEADER = "cluster n1 n2 n3; elect n1"
LEASE = (
    "cluster n1 n2 n3 lease; elect n1; read n1; stabilize; campaign n2 at once; "
    "deliver n2 -> n3 vote?; deliver n3 -> n2"
)
STORY_FOR = {
    "ElectionSafety": "two-votes",
    "LogMatching": "no-consistency-check",
    "LeaderCompleteness": "figure-8",
    "StateMachineSafety": "figure-8",
    "VoteOnce": "forgotten-vote",
    "VoteTruth": "forgotten-vote",
    "MatchTruth": "early-ack",
    "CommitDurable": "leader-counts-itself",
    "ElectableComplete": "figure-8",
    "FreshReads": "stale-read",
    "TrueReplies": "false-rejection",
}


def lit(frame):
    return {lamp["id"]: lamp["detail"] for lamp in frame["invariants"] if not lamp["holds"]}


def end_of(name):
    story = stories.load()[name]
    return call("auto", [*story.script, "heal"], bug=story.bug)["frames"][0]


@pytest.fixture
def broken_step(monkeypatch):
    """Replace the result of each step that handles a client's write."""

    def install(change):
        def changed(server, event, **options):
            result = step(server, event, **options)
            return change(*result) if isinstance(event, ClientRequested) else result

        monkeypatch.setattr(cluster, "step", changed)
        monkeypatch.setattr(api, "_cache", run.Cache())

    return install


def test_every_lamp_has_a_test():
    others = {"LeaderAppendOnly", "LeaseExclusion", "OneUncommittedConfig"}
    assert {lamp.id for lamp in LAMPS} == {*STORY_FOR, *others}


@pytest.mark.long
@pytest.mark.parametrize("lamp", STORY_FOR)
def test_a_lamp_lights_and_stays_lit(lamp):
    assert lit(end_of(STORY_FOR[lamp]))[lamp].endswith(".")


def test_a_leader_that_deletes_an_entry_lights_a_lamp(broken_step):
    broken_step(lambda new, _: (replace(new, log=new.log.truncated(2)), ()))
    detail = lit(last(f"{LEADER}; propose n1"))["LeaderAppendOnly"]
    assert detail == "n1 has deleted entry 2:2 while it leads term 2."


def test_two_changes_at_once_light_a_lamp():
    frame = last(f"{LEADER}; configure n1 n1,n2; configure n1 n1", "M02")
    assert lit(frame) == {
        "OneUncommittedConfig": "n1 has uncommitted configurations in 3:2 and 4:2."
    }


def test_a_leader_that_is_elected_during_a_lease_lights_a_lamp():
    assert "n1 holds a lease in term 2" in lit(last(LEASE))["LeaseExclusion"]


@pytest.mark.long
def test_the_lamps_notice_whatever_the_cores_own_checks_notice():
    noticed = set()
    for story in (story for story in stories.load().values() if story.kind == "bug"):
        scenario = Scenario(check_steps=False)
        with bugs.switched_on(story.bug):
            for number, line in enumerate(story.script, 1):  # noqa: B007 - it is used afterwards
                try:
                    scenario.execute(line)
                except InvariantViolation as violation:
                    name = violation.name.replace("AckTruth", "MatchTruth")
                    break
            else:
                continue
        if name in STORY_FOR:
            assert name in lit(last([*story.script[:number], "heal"], story.bug)), story.id
            noticed.add(name)
    assert len(noticed) >= 5


@pytest.mark.long
def test_figure_8_warns_before_it_loses_the_entry():
    frames = call("run", list(stories.load()["figure-8"].script), bug="C01")["frames"]
    warning = next(frame for frame in frames if lit(frame))
    assert "n5 could win" in lit(warning)["ElectableComplete"]
    assert (warning["servers"][4]["up"], warning["damage"]) == (False, [])
    assert not warning["lost_committed"]
    assert frames[-1]["lost_committed"]
    assert "Entry 2:2 was committed, and n3 has overwritten it." in frames[-1]["damage"]


def test_an_old_snapshot_that_replaces_a_newer_one_is_damage():
    assert "n3 has discarded the snapshot that held it" in end_of("old-snapshot")["damage"][0]


def test_a_needless_interruption_is_damage():
    assert "n3's campaign has deposed it" in end_of("disruptive-server")["damage"][0]
    deaf = LEADER + "; expire n1 check-quorum" * 3
    assert "cannot hear a majority" in last(deaf, "E20")["damage"][0]


def test_a_failed_disk_halts_a_server_but_is_not_damage():
    halted = last(f"{LEADER}; fail n1 full")
    assert (halted["servers"][0]["halted"], halted["damage"]) == ("full", [])
    assert last(f"{LEADER}; fail n1 full; restart n1")["servers"][0]["halted"] is None


def invalid_step(new, _):
    return step(new, None)


def impossible_write(new, _):
    return new, (Persist(9, entries=(Entry(2, 9, None),)),)


@pytest.mark.parametrize("change", [invalid_step, impossible_write])
def test_an_exception_of_a_core_with_a_bug_halts_the_server_and_the_run_goes_on(
    broken_step, change
):
    broken_step(change)
    sentence = last(f"{LEADER}; propose n1", "Q14")["sentence"]
    assert "n1 halts: an internal check failed" in sentence
    frame = last(f"{LEADER}; propose n1; elect n2", "Q14")
    assert frame["damage"][0].startswith("n1 has halted: an internal check failed")
    assert [server["up"] for server in frame["servers"]] == [False, True, True]
    assert frame["servers"][1]["role"] == "leader"


@pytest.mark.parametrize(
    "change, bug",
    [(invalid_step, None), (impossible_write, None), (lambda *_: 1 / 0, "Q14")],
    ids=["a step without a bug", "a write without a bug", "outside the core"],
)
def test_any_other_exception_is_not_hidden(broken_step, change, bug):
    broken_step(change)
    with pytest.raises((AssertionError, ValueError, ZeroDivisionError)):
        call("run", lines(f"{LEADER}; propose n1"), bug=bug)


def test_a_term_that_a_crash_has_erased_may_be_won_again():
    name = "election_a_term_that_never_became_durable_is_won_again.txt"
    script = (Path(__file__).parents[1] / "core/scripts" / name).read_text("utf-8").splitlines()
    assert not lit(call(op="run", script=script)["frames"][-1])
