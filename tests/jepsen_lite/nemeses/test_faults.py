"""Faults as values: which links a partition cuts, and how they heal."""

from __future__ import annotations

from random import Random

from jepsen_lite.machine.proxy.links import CLIENTS, Link
from jepsen_lite.nemeses.faults import (
    Cut,
    client_cut,
    halves,
    inbound_links,
    isolation,
    links_between,
    outbound_links,
)

NODES = ("n1", "n2", "n3", "n4", "n5")


def test_isolation_cuts_both_directions() -> None:
    assert set(isolation("n2", NODES)) == {
        *inbound_links("n2", NODES),
        *outbound_links("n2", NODES),
    }
    assert inbound_links("n2", ("n1", "n2", "n3")) == (Link("n1", "n2"), Link("n3", "n2"))
    assert outbound_links("n2", ("n1", "n2", "n3")) == (Link("n2", "n1"), Link("n2", "n3"))


def test_halves_cut_every_link_between_the_sides_and_none_within_them() -> None:
    cut = set(halves(("n1", "n4"), NODES))
    within = {*links_between(("n1", "n4")), *links_between(("n2", "n3", "n5"))}
    assert cut == set(links_between(NODES)) - within
    assert len(cut) == 12


def test_partitions_of_nodes_and_cuts_of_clients_are_separate() -> None:
    assert not any(CLIENTS in {link.source, link.target} for link in isolation("n1", NODES))
    assert set(client_cut("n1")) == {Link(CLIENTS, "n1"), Link("n1", CLIENTS)}


def test_the_seed_decides_which_links_are_reset_before_they_are_cut() -> None:
    fault = Cut(links_between(NODES))
    decided = fault.decided(Random(3))
    assert decided == fault.decided(Random(3)) == decided.decided(Random(4))
    assert set() < set(decided.resets) < set(fault.links)
