"""A joining node has an outdated view of its cluster, which must cause no wrong result."""

import logging
from dataclasses import replace

import anyio
import pytest
from msgspec import structs

from huffleraft import MemoryDisk, RaftStore, SessionStamp
from huffleraft.client.administration import request_step
from huffleraft.errors import Halted, MemberRefused, MemberRemoved, NoLeader, OutcomeUnknown
from huffleraft.node.service import parts
from huffleraft.node.service.members import MemberOperations
from huffleraft.raftstore.lifecycle import joining
from tests.huffleraft.raftstore.stores import FAST, TIMEOUT, growing_cluster
from tests.support.ports import free_addresses

pytestmark = pytest.mark.anyio


async def test_sessions_have_owners_on_a_node_whose_log_is_still_empty():
    async with growing_cluster() as cluster:
        first = cluster.running["n1"]
        new = await cluster.open("n2", join=first.address, learner=True)
        registered = await new.local_api.patient.register_session(owner="ann", timeout=TIMEOUT)
        stamp = SessionStamp(registered.result.session, 1)
        new = await cluster.open("n3", join=first.address, learner=True)

        await new.local_api.patient.set("k", b"", session=stamp, owner="ann", timeout=TIMEOUT)
        assert (await first.local_api.set("k", b"", session=stamp, owner="ann")).result.replayed


async def test_a_node_that_has_joined_since_it_was_seen_empty_has_not_lost_its_disk(monkeypatch):
    identify, emptiness = MemberOperations._identify, [True]

    async def outdated(*arguments):
        welcome = await identify(*arguments)
        return structs.replace(welcome, empty=bool(emptiness and emptiness.pop()))

    async with growing_cluster(size=2) as cluster:
        first, address = cluster.running["n1"], cluster.addresses["n2"]
        await first.set("k", b"")  # so that the change is applied
        monkeypatch.setattr(MemberOperations, "_identify", outdated)

        assert (await first.join(address)).done
        emptiness += [True, True]
        with pytest.raises(MemberRefused, match="its disk is gone"):
            await first.join(address)


async def test_a_request_that_fails_after_the_node_has_joined_is_no_warning(monkeypatch, caplog):
    has_asked, has_joined = anyio.Event(), anyio.Event()

    async def fail_late(*_arguments, **_options):
        has_asked.set()
        await has_joined.wait()
        raise OutcomeUnknown("the seed has stopped")

    monkeypatch.setattr(joining.Joining, "_ask", fail_late)
    async with growing_cluster() as cluster:
        first = cluster.running["n1"]
        new = await cluster.open("n2", join=first.address)
        await first.join(new.address)
        await new.get("k")  # so that it knows that its role is committed
        has_joined.set()
        await new.joined()

    assert has_asked.is_set()
    assert "the seed has stopped" not in caplog.text


async def test_a_node_that_has_not_joined_yet_reports_no_key_as_missing(monkeypatch):
    monkeypatch.setattr(joining.Joining, "_ask", lambda *_: anyio.sleep_forever())
    async with growing_cluster() as cluster:
        first = cluster.running["n1"]
        await first.set("k", b"1")
        new = await cluster.open("n2", join=first.address)

        with pytest.raises(NoLeader):
            await new.local_api.get("k", consistency="stale")


async def test_a_seed_that_learns_of_its_own_removal_does_not_blame_the_newcomer(monkeypatch):
    async def refuse(me, *_arguments):
        raise MemberRemoved(me.node_id)

    async with growing_cluster(size=2) as cluster:
        monkeypatch.setattr(parts, "identify_newcomer", refuse)

        with pytest.raises(Halted, match="n2 was removed"):
            await cluster.running["n2"].join(cluster.addresses["n1"])
        assert isinstance(await cluster.ended("n2"), MemberRemoved)


async def test_a_node_with_long_election_timeouts_waits_longer_for_its_seeds(monkeypatch):
    timeouts = []

    def recording(operation, change):
        timeouts.append(operation._patience.total)
        return request_step(operation, change)

    monkeypatch.setattr(joining, "request_step", recording)
    async with growing_cluster(replace(FAST, election_min=4, election_max=8), size=2):
        assert set(timeouts) == {12}


@pytest.mark.long
@pytest.mark.parametrize(
    "other, warning", [(0, "two nodes share the id"), (1, "n2 responded at the address of n3")]
)
async def test_a_lasting_conflict_of_addresses_is_a_warning(other, warning, caplog):
    addresses = free_addresses(2)
    alias = addresses[other].replace("127.0.0.1", "localhost")
    options = {
        "bootstrap": {"n1": addresses[0], "n2": addresses[1], "n3": alias},
        "settings": replace(FAST, heartbeat=0.02, election_min=0.1, founding_patience=0.01),
    }
    caplog.set_level(logging.WARNING, "huffleraft")
    with anyio.fail_after(TIMEOUT):
        async with (
            RaftStore.open(MemoryDisk(), node_id="n1", listen=addresses[0], create=True, **options),
            RaftStore.open(MemoryDisk(), node_id="n2", listen=addresses[1], create=True, **options),
        ):
            while not any("no link" in one and warning in one for one in caplog.messages):  # noqa: ASYNC110
                await anyio.sleep(0.01)
