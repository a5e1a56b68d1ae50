"""The calls of a monitoring tool, whose results must be true once the cluster is calm."""

import math

from huffleraft.errors import IndexMissed
from tests.verification.service_simulator import excuses, internals


async def inspect(world, caller):
    api, began = caller.api, world.now
    if caller.process.site == "node":
        await api.leader_known()
        roster = await api.members()
        await _probe(world, caller)
    else:
        await api.set_log_level("info")
        await api.register_session()
        roster = await api.members()
    is_ready, status = await api.ready(), await api.status(hash=caller.rng.random() < 0.3)
    _compare_hashes(world, status)
    is_true = _is_true(world.cluster, roster, status) and is_ready
    reported = roster, status, is_ready
    assert is_true or excuses.event_changes_the_status(world, caller.life, began), reported
    await world.sleep(0.3)


def _is_true(cluster, roster, status):
    """Whether the results describe the members and the leader of *cluster*, and a ready node."""
    reported = {one.node_id: (one.standing, one.address) for one in roster.members}
    members = {
        one.id: ("voter" if one.votes else "learner", cluster.address(one))
        for one in cluster.members
    }
    names_leader = cluster.leader and roster.leader == status["leader"] == cluster.leader.id
    return reported == members and names_leader and status["ready"]


async def _probe(world, caller):
    """Do what `/readyz` with its options, `/metrics` and `cluster verify` do."""
    service, node, began = caller.api.local_api, internals.node(caller.api), world.now
    facts, server = service.facts(), caller.api.server
    assert (facts.term, facts.leader_known) == (server.current_term, bool(server.leader)), facts
    seconds = caller.rng.choice([0.05, 1]) * world.environment.pace
    staleness = math.inf if node.report.staleness is None else node.report.staleness
    if await service.ready(max_staleness=seconds, noleader=caller.rng.random() < 0.5):
        assert staleness <= seconds, f"it is {staleness} s behind"
    if caller.rng.random() < 0.2:
        index = server.log.last_index
        try:
            status = await service.status(hash=True, hash_index=index)
        except IndexMissed:
            is_excused = excuses.node_has_passed_the_index(
                world, node, index
            ) or excuses.event_changes_the_status(world, caller.life, began)
            assert is_excused, f"{index} was missed"
        else:
            assert status["hash_index"] == index, status
            _compare_hashes(world, status)


def _compare_hashes(world, status):
    assert has_same_hash(world, status), f"two states at index {status['hash_index']} differ"


def has_same_hash(world, status):
    """Whether the hash in *status*, if it has one, equals the others of the same index."""
    if not (digest := status.get("hash")):
        return True
    first = world.cluster.hashes.setdefault(status["hash_index"], digest)
    return digest == first or excuses.state_was_damaged(world)
