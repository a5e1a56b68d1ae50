"""All members restart at new addresses, so that no configuration has a working one."""

from contextlib import suppress

import pytest

from huffleraft.errors import HuffleraftError
from tests.huffleraft.raftstore.stores import Stores, growing_cluster
from tests.support.ports import free_addresses

pytestmark = pytest.mark.anyio

NODES = ("n1", "n2", "n3")


def all_know_the_addresses(cluster: Stores) -> bool:
    known = [one.server.configuration.addresses for one in cluster.running.values()]
    return all(dict(addresses) == cluster.addresses for addresses in known)


@pytest.mark.long
@pytest.mark.parametrize("seeded", [NODES, ("n1",), ()])
async def test_members_that_have_all_moved_find_each_other(seeded: tuple[str, ...]) -> None:
    """The members in *seeded* are given the new addresses, and the others learn from them.

    If it is empty, the members swap addresses, as restarted containers can.
    """
    async with growing_cluster(size=3) as cluster:
        await cluster.running["n1"].set("k", b"kept")
        for node in NODES:
            await cluster.close(node)
        old = [cluster.addresses[node] for node in NODES]
        new = free_addresses(3) if seeded else [*old[1:], old[0]]
        cluster.addresses.update(zip(NODES, new, strict=True))

        for node in NODES:
            await cluster.open(node, join=",".join(new) if node in seeded else "")

        found = await (await cluster.leader()).get("k")
        assert found
        assert found.value == b"kept"

        await cluster.until(lambda: all_know_the_addresses(cluster))


@pytest.mark.long
async def test_a_late_member_rejoins_if_only_a_follower_knows_its_address() -> None:
    """The follower connects to the late member, but has no message to send to it."""
    async with growing_cluster(size=3) as cluster:
        await cluster.until(lambda: all_know_the_addresses(cluster))
        for node in NODES:
            await cluster.close(node)
        new = free_addresses(3)
        cluster.addresses.update(zip(NODES, new, strict=True))
        n1, n2 = await cluster.open("n1", join=",".join(new)), await cluster.open("n2")
        await n1.joined()
        await n2.joined()
        while await cluster.leader() is n1:
            with suppress(HuffleraftError):
                await n1.transfer_leadership("n2")

        await cluster.open("n3")

        await cluster.until(lambda: all_know_the_addresses(cluster))
