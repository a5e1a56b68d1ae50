"""The points of `every-message`, the order of their trials, and their lines in a schedule."""

from collections import Counter
from dataclasses import replace
from itertools import islice, permutations, product
from random import Random

import msgspec
import pytest

from jepsen_lite import Target
from jepsen_lite.machine.proxy.messages.keys import MessageKey
from jepsen_lite.nemeses.catalogue import kinds_named
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.messages.agenda import Agenda
from jepsen_lite.nemeses.messages.coverage import coverage_gaps, gaps_of_shares
from jepsen_lite.nemeses.messages.lines import line_of
from jepsen_lite.nemeses.messages.parts import Cast, parts_of
from jepsen_lite.nemeses.messages.points import Points, Trace
from jepsen_lite.nemeses.messages.record import Action, Aim, Point
from jepsen_lite.plan import InvalidPlan, SweepShare
from jepsen_lite.run.launch import new_run
from tests.jepsen_lite.nemeses.test_schedules import names, read

ROLES = {"n1": "app", "n2": "app", "n3": "db", "n4": "db", "n5": "db"}


def trace(text, entry="n1", operation="write", late=0):
    keys = tuple(map(MessageKey.parse, text.split()))
    return Trace(operation, Cast(parts_of(ROLES, None), entry), keys, is_write=True, late=late)


def test_a_key_is_found_again_among_the_nodes_with_the_same_parts():
    for leader, entry, ends in product((None, "n3"), ("n1", "n3"), permutations(ROLES, 3)):
        cast = Cast(parts_of(ROLES, leader), entry)
        key = MessageKey.parse("{0}>{1}:GET:1,{1}>{2}:PUT:1".format(*ends))
        found = cast.concrete(cast.general(key))
        assert key in found
        assert set(map(cast.general, found)) == {cast.general(key)}


def test_a_key_follows_the_leader():
    key = Cast(parts_of(ROLES, "n3"), "n1").general(MessageKey.parse("n3>n4:PUT:1"))
    found = Cast(parts_of(ROLES, "n5"), "n1").concrete(key)
    assert set(map(str, found)) == {"n5>n3:PUT:1", "n5>n4:PUT:1"}


@pytest.mark.parametrize("path, entries", [("n2>n4", {"n1"}), ("n2>n1", {"n1", "n2"})])
def test_nodes_share_their_points_only_if_they_take_the_same_path(path, entries):
    points = Points()
    points.add("n1", [trace("n1>n3:PUT:1")])
    points.add("n2", [trace(f"{path}:PUT:1", "n2")])
    assert {point.entry for point in points.sightings} == entries


TWO_STEPS = (
    "clients>n1:SET:1 n1>n3:GET:1 n3>n1:response+to+GET:1 "
    "n1>n3:PUT:1 n3>n1:response+to+PUT:1 n1>clients:data:1"
)


def agenda_of(*traces, share=None):
    points = Points()
    for operation in dict.fromkeys(one.operation for one in traces):
        points.add("n1", [one for one in traces if one.operation == operation])
    return Agenda(points.sightings, 3, share)


def perform(agenda, most=None, absent=()):
    """Perform the required trials, and return them. The *absent* labels never come."""
    aims = []
    for aim in islice(iter(agenda.next_required, None), most):
        agenda.note(aim, has_hit=aim.point.key.label not in absent)
        aims.append(aim)
    return aims


def codes(*agendas):
    return [gap.code.value for gap in coverage_gaps([one.coverage() for one in agendas])]


def test_the_required_trials_match_the_manual_and_the_brief_ones_come_first():
    aims, labels = perform(agenda_of(trace(TWO_STEPS))), {}
    for aim in aims:
        labels.setdefault(line_of(aim).split("do=")[1], set()).add(aim.point.key.label)
    inner = {"GET", "PUT", "response to GET", "response to PUT"}
    assert labels == {
        "reset for=0 others=idle": {"SET", *inner, "data"},
        "reset for=0.15": {"SET", *inner, "data"},
        "reset for=0": {"GET", "PUT"},
        "delay for=0.15": inner,
        "hold for=3": {"SET", "GET", "PUT"},
        "kill-sender for=3": {"GET", "PUT", "response to PUT", "data"},
        "kill-receiver for=3": {"PUT", "response to PUT"},
    }
    assert [aim.seconds == 3 for aim in aims] == [False] * 18 + [True] * 9
    assert all(aim.is_alone for aim in aims[:4])


@pytest.mark.parametrize("link, operations", [("n1>n3", 2), ("n3>n4", 1)])
def test_operations_share_only_the_trials_between_replicas(link, operations):
    agenda = agenda_of(*(trace(f"{link}:PUT:1", operation=one) for one in ("write", "cas")))
    assert len({aim.point.operation for aim in perform(agenda)}) == operations


def test_each_required_trial_narrows_the_pass_and_no_other_does():
    agenda = agenda_of(*[trace(TWO_STEPS)] * 3, trace(f"{TWO_STEPS} n4>n3:PING:1", late=1))
    while agenda.pending():
        assert codes(agenda) == ["over-budget", "sampled"]
        assert perform(agenda, 1)[0].point.key.label != "PING"
    assert codes(agenda) == ["sampled"]
    agenda.done.update(agenda.sample(Random(1)))
    assert not codes(agenda)


def test_a_message_that_did_not_come_gets_a_second_chance_at_the_end():
    for absent, gaps in ((), ["sampled"]), (["PUT"], ["not-reached", "sampled"]):
        agenda = agenda_of(trace(TWO_STEPS))
        assert "PUT" in {aim.point.key.label for aim in perform(agenda, 4, ["PUT"])}
        assert perform(agenda, absent=absent)[-1].point.key.label == "PUT"
        assert codes(agenda) == gaps


def test_shares_perform_each_trial_once_even_if_they_see_different_messages(tmp_path):
    share, longer = SweepShare(tmp_path / "claims", 60), trace(f"{TWO_STEPS} n1>n2:DEL:1", late=1)
    brief = agenda_of(trace(TWO_STEPS), share=replace(share, only_brief=True))
    first, second = agenda_of(trace(TWO_STEPS), share=share), agenda_of(longer, share=share)
    aims = perform(brief)
    assert max(aim.seconds for aim in aims) < 3
    aims += perform(second, 2) + perform(first)
    assert codes(brief, first, second) == ["over-budget", "sampled"]
    aims += perform(second)
    assert codes(brief, first, second) == ["sampled"]
    assert Counter(aims) == Counter(perform(agenda_of(longer)))


def test_a_trial_that_was_claimed_and_not_performed_narrows_the_pass(tmp_path):
    lost, other = (agenda_of(trace(TWO_STEPS), share=SweepShare(tmp_path, 60)) for _ in range(2))
    lost.next_required()
    perform(other)
    assert codes(other) == ["over-budget", "sampled"]


def test_requirements_do_not_depend_on_which_node_is_an_unnamed_leader():
    def required(leader, follower):
        points = Points()
        points.add(leader, [trace(f"{leader}>n3:PUT:1", leader)])
        points.add(follower, [trace(f"{follower}>n3:PUT:1 {follower}>{leader}:GET:1", follower)])
        aims = Agenda(points.sightings, 3).aims()
        return [{aims[aim] for aim in aims if aim.point.entry == one} for one in (leader, follower)]

    assert required("n1", "n2") == required("n2", "n1")
    assert set.isdisjoint(*required("n1", "n2"))


def test_every_trial_is_read_back_from_its_line(tmp_path):
    key = MessageKey.parse("entry>leader:POST+/v3:2:4-10,leader>follower:data:1")
    aims = [
        Aim(Point("it's #1", "follower", key, is_later), action, 0.15, is_alone)
        for action, is_later, is_alone in product(Action, (False, True), (False, True))
    ]
    steps = read(tmp_path, "\n".join(map(line_of, aims)))
    assert [step.trial(names()) for step in steps] == [(aim, 1) for aim in aims]


@pytest.mark.parametrize(
    "old, new, message",
    [
        (":GET:1", "", "is not a message"),
        (">entry", ">n2", "unknown part 'n2'"),
        ("=n1", "=n9", "unknown entry"),
        (" do=reset", "", "needs the option do"),
        ("reset", "rest", "did you mean reset"),
        ("reset", "hold", "needs a length"),
        ("reset", "kill-sender", "needs a node"),
        ("reset", "reset times=0", "times needs a number"),
        ("reset", "reset until=writes", "no option until"),
        ("reset", "reset\nat 1 kill n1", "cannot overlap"),
    ],
)
def test_a_mistake_in_a_line_is_explained(tmp_path, old, new, message):
    line = "message clients>entry:GET:1 during=read entry=n1 do=reset"
    with pytest.raises(InvalidPlan, match=message):
        read(tmp_path, line.replace(old, new))


def test_a_stored_fault_at_a_message_is_read():
    line = """{"id": 1, "kind": "every-message", "track": "processes", "target": ["n3"],
        "nodes": ["n3"], "links": [], "begin_ns": 1, "undo": "restart n3",
        "fault": {"type": "AtMessage", "nodes": ["n3"], "link": {"source": "n1", "target": "n3"},
          "aim": {"action": "kill-receiver", "seconds": 3.0, "is_alone": false,
            "point": {"operation": "write", "entry": "n1", "is_later": false,
              "key": {"link": {"source": "entry", "target": "db"}, "label": "PUT", "nth": 2}}}}}"""
    aim = msgspec.json.decode(line, type=FaultRecord).fault.aim
    assert line_of(aim) == "message entry>db:PUT:2 during=write entry=n1 do=kill-receiver for=3"


def test_stored_coverage_is_read(tmp_path):
    text = '{"coverage":{"required":["a","b","c"],"optional":["d"],"done":["a"],"missed":["b"]}}'
    (tmp_path / "messages.json").write_text(text)
    gaps = gaps_of_shares([tmp_path])
    assert [gap.code for gap in gaps] == ["not-reached", "over-budget", "sampled"]


def test_no_group_selects_the_fault():
    assert "every-message" not in {one.name for one in kinds_named("all,everything", Target())}


@pytest.mark.parametrize(
    "workload, network, message",
    [("mixed", "proxy", "such as register"), ("register", "namespaces", "--network proxy")],
)
def test_a_run_that_cannot_trace_messages_is_refused(workload, network, message):
    with pytest.raises(InvalidPlan, match=message):
        new_run("huffleraft", faults="every-message", workload=workload, network=network)
