"""The calls of a monitoring tool, whose results must be true once the cluster is calm."""


async def inspect(world, caller):
    api, began, cluster = caller.api, world.now, world.cluster
    if caller.process.site == "node":
        await api.leader_known()
        roster = api.members()
    else:
        await api.set_log_level("info")
        await api.register_session()
        roster = await api.members()
    is_ready, status = await api.ready(), await api.status(hash=caller.rng.random() < 0.3)
    if digest := status.get("hash"):
        first = cluster.hashes.setdefault(status["hash_index"], digest)
        assert digest == first, f"two states at index {status['hash_index']} differ"
    if world.conditions.calm(began):
        roles = {one.id: "voter" if one.votes else "learner" for one in cluster.members}
        assert {one.node_id: one.standing for one in roster.members} == roles, roster
        assert roster.leader == cluster.leader.id, roster
        assert is_ready, is_ready
    await world.sleep(0.3)
