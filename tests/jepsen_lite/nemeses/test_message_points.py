"""The points of `every-message`, the order of their trials, and their lines in a schedule."""

from itertools import permutations, product

import msgspec
import pytest

from jepsen_lite import Target
from jepsen_lite.machine.proxy.messages.keys import MessageKey
from jepsen_lite.nemeses import FaultRecord, kinds_named
from jepsen_lite.nemeses.messages.agenda import Agenda
from jepsen_lite.nemeses.messages.lines import line_of
from jepsen_lite.nemeses.messages.parts import Cast, parts_of
from jepsen_lite.nemeses.messages.points import Points, Trace
from jepsen_lite.nemeses.messages.record import Action, Aim, Point
from jepsen_lite.outcome.gaps import GapCode
from jepsen_lite.plan import InvalidPlan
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


def test_only_new_trials_at_regular_messages_are_needed_for_a_plain_pass():
    points = Points()
    points.add("n1", [trace("n1>n3:PUT:1")] * 3 + [trace("n1>n3:PUT:1 n4>n3:PING:1", late=1)])
    points.add("n1", [trace("n1>n3:PUT:1 n1>n3:PUT:2", operation="cas")] * 2)
    agenda = Agenda(points.sightings, 3)
    needed, spare = agenda.aims()[:12], agenda.aims()[12:]
    assert {str(aim.point.key) for aim in needed} == {"entry>db:PUT:1", "entry>db:PUT:2"}
    assert [aim.seconds == 3 for aim in needed] == [False] * 6 + [True] * 6
    for aim in needed:
        assert GapCode.OVER_BUDGET in {gap.code for gap in agenda.gaps()}
        agenda.done.add(aim)
    assert [gap.code for gap in agenda.gaps()] == [GapCode.SAMPLED]
    agenda.done.update(spare)
    assert not list(agenda.gaps())


def test_slow_trials_reach_every_message_between_nodes_before_those_of_clients():
    points = Points()
    points.add("n1", [trace("clients>n1:SET:1 n1>n3:GET:1 n1>n3:PUT:1 n1>clients:data:1")])
    slow = [aim for aim in Agenda(points.sightings, 3).aims() if aim.seconds == 3]
    assert ["clients" in str(aim.point.key) for aim in slow] == [False] * 6 + [True] * 4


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


def test_no_group_selects_the_fault():
    assert "every-message" not in {one.name for one in kinds_named("all,everything", Target())}


@pytest.mark.parametrize(
    "workload, network, message",
    [("mixed", "proxy", "such as register"), ("register", "namespaces", "--network proxy")],
)
def test_a_run_that_cannot_trace_messages_is_refused(workload, network, message):
    with pytest.raises(InvalidPlan, match=message):
        new_run("huffleraft", faults="every-message", workload=workload, network=network)
