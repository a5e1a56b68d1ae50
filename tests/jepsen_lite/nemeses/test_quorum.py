"""Compute from the journal when a quorum of nodes could communicate."""

from __future__ import annotations

from jepsen_lite.machine.proxy.links import Link
from jepsen_lite.nemeses.faults import halves, inbound_links, isolation
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.nemeses.quorum import Membership, Span, faulty_spans, has_quorum, quorum_spans

NODES = ("n1", "n2", "n3", "n4", "n5")
ALWAYS = (Membership(0, NODES),)


def fault(
    nodes: tuple[str, ...] = (),
    links: tuple[Link, ...] = (),
    begin_ns: int = 0,
    end_ns: int | None = None,
) -> FaultRecord:
    return FaultRecord(
        id=1,
        kind="a",
        track="b",
        target=(),
        nodes=nodes,
        links=tuple((link.source, link.target) for link in links),
        begin_ns=begin_ns,
        end_ns=end_ns,
        undo="c",
    )


def test_a_quorum_survives_the_loss_of_a_minority_but_not_of_a_majority() -> None:
    assert has_quorum([], NODES)
    assert has_quorum([fault(("n1", "n2"))], NODES)
    assert not has_quorum([fault(("n1", "n2", "n3"))], NODES)


def test_overlapping_faults_are_combined() -> None:
    isolated = fault(links=isolation("n3", NODES))
    assert has_quorum([isolated], NODES)
    assert not has_quorum([isolated, fault(("n1", "n2"))], NODES)
    assert has_quorum([fault(links=halves(("n1", "n2"), NODES)), fault(("n1", "n2"))], NODES)
    assert not has_quorum([fault(links=halves(("n1", "n2"), NODES)), fault(("n5",))], NODES)


def test_a_one_way_link_does_not_count_as_connected() -> None:
    deaf = [fault(links=inbound_links(node, NODES)) for node in ("n1", "n2", "n3")]
    assert has_quorum(deaf[:2], NODES)
    assert not has_quorum(deaf, NODES)


def test_the_middle_node_of_a_chain_has_a_quorum() -> None:
    assert has_quorum([fault(links=(Link("n1", "n3"), Link("n3", "n1")))], ("n1", "n2", "n3"))


def test_spans_end_with_the_quorum_and_adjacent_spans_are_merged() -> None:
    faults = [
        fault(("n1", "n2", "n3"), begin_ns=20, end_ns=30),
        fault(("n1",), begin_ns=40, end_ns=50),
        fault(NODES, begin_ns=90),
    ]
    assert quorum_spans(faults, ALWAYS, 10, 100) == (Span(10, 20), Span(30, 90))
    assert quorum_spans([], ALWAYS, 10, 100) == (Span(10, 100),)
    assert quorum_spans(faults, ALWAYS, 22, 28) == ()


def test_a_quorum_is_counted_among_the_members_of_the_time() -> None:
    away = [fault(("n1", "n2", "n3"), begin_ns=20, end_ns=80)]
    replaced = (
        Membership(0, NODES),
        Membership(40, ("n1", "n2", "n4", "n5", "n6")),
        Membership(60, ("n1", "n2", "n3", "n4", "n5")),
    )
    assert quorum_spans(away, replaced, 10, 100) == (Span(10, 20), Span(40, 60), Span(80, 100))


def test_faults_that_overlap_or_touch_are_one_span() -> None:
    faults = [
        fault(begin_ns=60),
        fault(begin_ns=20, end_ns=30),
        fault(begin_ns=5, end_ns=12),
        fault(begin_ns=22, end_ns=25),
        fault(begin_ns=30, end_ns=40),
    ]
    assert faulty_spans(faults, 10, 100) == (Span(10, 12), Span(20, 40), Span(60, 100))
    assert faulty_spans(faults[1:], 50, 100) == ()
