"""The links that a fault of single messages has missed, and the shutdowns that were cut short."""

import pytest

from jepsen_lite import Role
from jepsen_lite.machine.proxy.links import CLIENTS, Link, LinkReport, ProxyReport
from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults import Disturb, Kill, Terminate
from jepsen_lite.nemeses.graceful import forced_exits
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.reach import missed_links
from jepsen_lite.nemeses.requests import LOST
from jepsen_lite.outcome.gaps import GapCode

ROLES = {"n1": Role("db", clients=False), "n2": Role("app", 2), "n3": Role("app", 2)}
RESPONSE, PROBE = Link("n2", CLIENTS), Link("n1", CLIENTS)
QUERY, OTHER_QUERY, RESULT = Link("n2", "n1"), Link("n3", "n1"), Link("n1", "n2")


@pytest.mark.parametrize(
    "hit, spared, gaps",
    [
        ((RESPONSE, QUERY), (OTHER_QUERY, PROBE), []),
        ((RESPONSE,), (), [(GapCode.NOT_APPLICABLE, "lost between nodes")]),
        ((RESPONSE,), (QUERY,), [(GapCode.NOT_REACHED, "lost from app to db")]),
        ((QUERY,), (RESPONSE,), [(GapCode.NOT_REACHED, "lost from app to clients")]),
        ((QUERY,), (RESULT,), [(GapCode.NOT_APPLICABLE, "lost from db to app")]),
    ],
)
def test_each_pair_of_roles_that_talk_is_hit_or_named(hit, spared, gaps):
    report = ProxyReport(tuple(LinkReport(link, 1, 0, 1, 0, 0) for link in hit + spared), (), 0)
    fault, effect = Disturb((*hit, RESPONSE, PROBE), LOST), FaultEffect(links_hit=hit)
    record = FaultRecord(1, "lost", "network", (), (), (), 0, "", bit=effect, fault=fault)
    assert [(gap.code, gap.subject) for gap in missed_links([record], ROLES, report, 3)] == gaps


@pytest.mark.parametrize(
    "kind, code", [(Terminate, -9), (Terminate, -15), (Terminate, 0), (Kill, -9)]
)
def test_only_a_node_that_outlasts_its_grace_narrows_the_pass(kind, code):
    effect, fault = FaultEffect(gone={"n2": code}), kind(("n2",))
    record = FaultRecord(
        1, "", "processes", (), (), (), 0, "", bit=effect, did_bite=True, fault=fault
    )
    expected = [(GapCode.OUT_OF_REACH, "the shutdown of n2")] * ((kind, code) == (Terminate, -9))
    assert [(gap.code, gap.subject) for gap in forced_exits([record])] == expected
