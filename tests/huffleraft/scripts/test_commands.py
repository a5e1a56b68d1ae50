"""Partitions, time, copies and expansion. The golden scripts test the other commands."""

from pathlib import Path

import pytest

from huffleraft.core import Leader, Timer
from huffleraft.core.invariants import InvariantViolation
from huffleraft.playground.bugs import switched_on
from huffleraft.scripts import Scenario, play, run_script
from huffleraft.scripts.commands import PRIMITIVES
from huffleraft.scripts.options import ClusterOptions
from huffleraft.scripts.scenario import COMMANDS
from tests.huffleraft.scripts.helpers import after, state_of

MANUAL = Path(__file__).parents[3] / "docs" / "learn" / "scripts.md"
LED = "cluster n1 n2 n3; elect n1"


def past_of(scenario):
    return repr((scenario.cluster.records, scenario.cluster.history))


def links(scenario):
    return [(packet.source, packet.to) for packet in scenario.cluster.network]


def test_a_cut_link_drops_messages_in_one_direction():
    scenario = after(f"{LED}; cut n2 -> n1; cut n1 -> n3; propose n1")

    assert scenario.execute("deliver n1 -> n3") == []
    assert links(scenario) == [("n1", "n2")]
    scenario.execute("stabilize")
    assert [scenario.cluster[node].log.last_index for node in ("n1", "n2", "n3")] == [3, 3, 2]
    assert scenario.cluster["n1"].commit_index == 2
    assert links(scenario) == []


@pytest.mark.parametrize("again", ["deliver n1 -> n2 keep", "repeat n1 -> n2 2"])
def test_a_duplicate_does_not_cross_a_cut_link(again):
    scenario = after(f"{LED}; propose n1; cut n1 -> n2")
    before = links(scenario)

    assert scenario.execute(again) == []
    assert sorted(links(scenario)) == before


def test_a_partition_cuts_both_directions_and_ignores_servers_that_it_does_not_name():
    scenario = after("cluster n1 n2 n3 n4; cut n1 n2 | n3")
    assert scenario.cluster.cuts == {("n1", "n3"), ("n2", "n3"), ("n3", "n1"), ("n3", "n2")}

    scenario.execute("heal n3 -> n1")
    assert scenario.cluster.cuts == {("n1", "n3"), ("n2", "n3"), ("n3", "n2")}
    scenario.execute("heal")
    scenario.execute("cut n1 | n2 | n3")
    assert len(scenario.cluster.cuts) == 6


def test_a_message_arrives_if_its_link_heals_first():
    scenario = after(f"{LED}; cut n1 | n2 n3; propose n1; heal")
    assert scenario.execute("stabilize") == ["n1  reply r1 committed 3:2"]


def test_wait_reports_the_timers_that_are_due_and_expires_none():
    scenario = after(LED)

    assert scenario.execute("wait 99") == []
    assert scenario.execute("wait 1") == ["n1  heartbeat timer is due"]
    assert links(scenario) == []
    scenario.execute("expire n1 heartbeat")
    assert scenario.cluster.timers["n1", Timer.HEARTBEAT] == (100, 200)
    assert {packet.sent for packet in scenario.cluster.network} == {100}


def test_election_timeouts_differ_between_servers_and_are_the_same_in_every_run():
    timers = after("cluster n1 n2 n3; crash n3").cluster.timers
    assert timers == {("n1", Timer.ELECTION): (0, 586), ("n2", Timer.ELECTION): (0, 370)}


def test_delays_add_up_and_keep_the_order():
    scenario = after(f"{LED}; propose n1; wait 10; delay n1 -> n2; delay n1 -> n2")
    delays = [(packet.to, packet.delayed_until) for packet in scenario.cluster.network]
    assert delays == [("n2", 410), ("n3", 0)]


def test_repeat_delivers_a_message_that_was_dropped_and_is_recorded():
    scenario = after(f"{LED}; propose n1; drop; repeat n1 -> n2 [3:2]")

    assert scenario.cluster["n2"].log.last_index == 3
    again = Scenario()
    play(scenario.cluster.script("Repeated."), again)
    assert again.cluster["n2"].log.last_index == 3


@pytest.mark.parametrize("word,is_elected", [("", True), ("sticky", False), ("loyal", False)])
def test_sticky_servers_ignore_a_campaign(word, is_elected):
    scenario = after(f"cluster n1 n2 n3 {word}; campaign n1; stabilize")
    assert isinstance(scenario.cluster["n1"].role, Leader) == is_elected


def test_cluster_options_are_written_as_they_are_parsed():
    line = "cluster n1 n2 spare n3 trailing_entries=0 lease sticky"
    assert str(ClusterOptions.parse(line.split()[1:])) == line


@pytest.mark.long
@pytest.mark.parametrize("line", ["elect n2", "elect n3 n2", "stabilize", "stabilize n1 n2"])
def test_the_expansion_of_a_command_leads_to_the_same_state(line):
    start = f"{LED}; slow n2; propose n1 2; cut n1 -> n3"
    whole, stepwise, untouched = after(start), after(start), after(start)

    whole.execute(line)
    for primitive in stepwise.expand(line):
        assert primitive.split()[0] in PRIMITIVES
        stepwise.execute(primitive)

    assert state_of(stepwise) == state_of(whole) != state_of(untouched)


def test_a_copy_and_its_original_continue_independently():
    original = after(f"{LED}; slow n2; propose n1; deliver n1 -> n2")
    before, records = state_of(original), past_of(original)
    copy = original.copy()
    rest = "fast n2; cut n1 -> n3; stabilize; snapshot n1; heal; wait 5; elect n2; fail n3"

    outputs = [copy.execute(line) for line in rest.split(";")]

    assert (state_of(original), past_of(original)) == (before, records)
    assert [original.execute(line) for line in rest.split(";")] == outputs
    assert state_of(original) == state_of(copy)


def test_without_checks_a_run_continues_past_a_violation():
    commands = f"{LED}; propose n1; stabilize n1 n2; snapshot n1; drop; elect n3 n2"
    with switched_on("E04b"):  # a voter does not compare logs
        with pytest.raises(InvariantViolation):
            after(commands, check_steps=False)
        scenario = after(commands, check_steps=False, check_cluster=False)

    lost, _ = scenario.cluster.history.committed[2]
    assert scenario.cluster["n3"].log[3] != lost


def test_the_manual_describes_every_command():
    manual = MANUAL.read_text("utf-8")
    assert [name for name in COMMANDS if f"| `{name}" not in manual] == []


def test_the_example_in_the_manual_has_its_real_output():
    example = MANUAL.read_text("utf-8").split("```text\n")[1].partition("```")[0]
    assert run_script(example) == example


def test_a_proposal_has_the_given_size_and_is_recorded_with_it():
    cluster = after(f"{LED}; propose n1 1 size 4; propose n1 1 size 0").cluster

    assert [entry.payload for entry in cluster["n1"].log.between(3, 4)] == [b"1\xfb\xff\x00", b""]
    assert cluster.records[-1].command == "propose n1 1 size 0"


def test_an_injected_message_arrives_and_the_response_to_a_stranger_is_lost():
    message = '{"type": "PreVoteRequest", "source": "n9", "term": 5}'
    command = f'inject n2 {{"type": "Received", "message": {message}}}'

    cluster = after(f"cluster n1 n2; {command}").cluster

    assert (cluster["n2"].current_term, cluster.network) == (5, [])
    assert cluster.records[-1].command == command


@pytest.mark.parametrize("words", ["reminder t2 3:2", "read-index! t2 2.0 at 3"])
def test_a_reminder_is_shown_as_itself_and_also_has_the_name_that_stored_scripts_use(words):
    late = "propose n1; drop n1 -> n3; expire n1 heartbeat; deliver n1 -> n3; stabilize"
    scenario = after(f"{LED}; {late}")

    assert scenario.execute("repeat n3 -> n1 refused") == ["n1  n1 -> n3  reminder t2 3:2"]
    scenario.execute(f"deliver n1 -> n3 {words}")
    assert links(scenario) == []
