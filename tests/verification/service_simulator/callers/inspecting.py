"""The calls of a monitoring tool, whose results must be true once the cluster is calm."""

import math

from huffleraft.errors import IndexMissed


async def inspect(world, caller):
    api, began, cluster = caller.api, world.now, world.cluster
    if caller.process.site == "node":
        await api.leader_known()
        roster = api.members()
        await _probe(world, caller)
    else:
        await api.set_log_level("info")
        await api.register_session()
        roster = await api.members()
    is_ready, status = await api.ready(), await api.status(hash=caller.rng.random() < 0.3)
    _compare_hashes(world, status)
    if world.conditions.calm(began):
        roles = {one.id: "voter" if one.votes else "learner" for one in cluster.members}
        assert {one.node_id: one.standing for one in roster.members} == roles, roster
        assert roster.leader == status["leader"] == cluster.leader.id, roster
        addresses = {one.id: cluster.address(one) for one in cluster.members}
        assert {one.node_id: one.address for one in roster.members} == addresses, roster
        assert all([is_ready, status["ready"]]), is_ready
    await world.sleep(0.3)


async def _probe(world, caller):
    """Do what `/readyz` with its options, `/metrics` and `cluster verify` do."""
    service, node, began = caller.api.local_api, caller.api._node, world.now
    facts, server = service.facts(), caller.api.server
    assert (facts.term, facts.leader_known) == (server.current_term, bool(server.leader)), facts
    seconds = caller.rng.choice([0.05, 1]) * world.place.pace
    staleness = math.inf if node.staleness is None else node.staleness
    if await service.ready(max_staleness=seconds, noleader=caller.rng.random() < 0.5):
        assert staleness <= seconds, f"it is {staleness} s behind"
    if caller.rng.random() < 0.2:
        index = server.log.last_index
        try:
            status = await service.status(hash=True, hash_index=index)
        except IndexMissed:
            assert not world.conditions.calm(began) or node.applied > index, f"{index} was missed"
        else:
            assert status["hash_index"] == index, status
            _compare_hashes(world, status)


def _compare_hashes(world, status):
    if (digest := status.get("hash")) and not world.conditions.had("divergence", 0):
        first = world.cluster.hashes.setdefault(status["hash_index"], digest)
        assert digest == first, f"two states at index {status['hash_index']} differ"
