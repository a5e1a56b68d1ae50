"""Which systems are spared the faults that aim at elections."""

import asyncio
from types import SimpleNamespace

import pytest

from jepsen_lite import Role, Target
from jepsen_lite.machine.cluster.interface import BaseCluster
from jepsen_lite.machine.proxy.links import CLIENTS, Link
from jepsen_lite.nemeses.catalogue import kinds_named
from jepsen_lite.nemeses.elections import election_gaps, may_elect

DB, APP, ARBITER = Role("db", failover=False), Role("app"), Role("arbiter")
CACHE = Role("cache", clients=False)


@pytest.mark.parametrize(
    "roles, traffic, has_leader, standbys, expected",
    [
        pytest.param((DB, APP, APP, APP), "21 31 41", False, 0, False, id="workers"),
        pytest.param((DB, APP, APP), "21 31", True, 0, True, id="a named leader"),
        pytest.param((DB, APP, APP), "21 31", False, 1, True, id="a lease"),
        pytest.param((DB, APP, APP, APP), "21 23", False, 0, True, id="voters"),
        pytest.param((DB, DB, DB), "12", False, 0, True, id="voters without a promise"),
        pytest.param((APP, APP, ARBITER), "13 23", False, 0, True, id="an arbiter"),
        pytest.param((APP, APP, APP), "", False, 0, True, id="no traffic"),
        pytest.param((DB, APP, APP), "21", False, 0, True, id="a silent node"),
        pytest.param((DB, APP, APP, CACHE), "21 31", False, 0, False, id="an unused dependency"),
        pytest.param((DB, APP, APP, CACHE), "21 31 04", False, 0, True, id="a quorum of clients"),
        pytest.param((), "12", False, 0, True, id="no roles"),
    ],
)
def test_any_sign_of_elections_keeps_their_faults(roles, traffic, has_leader, standbys, expected):
    async def report():
        names = {"0": CLIENTS} | {number: f"n{number}" for number in "1234"}
        links = (Link(names[one], names[other]) for one, other in traffic.split())
        return SimpleNamespace(links=[SimpleNamespace(link=one, bytes_passed=1) for one in links])

    cluster = SimpleNamespace(
        roles={f"n{number}": role for number, role in enumerate(roles, 1)},
        names_leader=has_leader,
        essential=lambda: BaseCluster.essential(cluster),
        with_clients=lambda: roles,
        proxy=SimpleNamespace(report=report),
    )
    assert asyncio.run(may_elect(cluster, len(roles) - standbys)) is expected


@pytest.mark.parametrize(
    "names, left_out",
    [
        ("all", "kill-majority halves bridge freeze churn"),
        ("all freeze partition", "kill-majority churn"),
        ("churn", ""),
        ("everything", ""),
    ],
)
def test_a_fault_that_was_named_is_never_left_out(names, left_out):
    assert [gap.subject for gap in election_gaps(names.split(), Target())] == left_out.split()


@pytest.mark.parametrize("roles", [(), (DB, APP)])
def test_all_includes_graceful_restarts_for_a_target_with_roles(roles):
    kinds = kinds_named(["all"], type("Mine", (Target,), {"roles": roles})())
    assert ("graceful-restart" in {kind.name for kind in kinds}) is bool(roles)
