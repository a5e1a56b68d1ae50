"""The operations of a node that only HTTP offers: conditions, owners, and etcd's leases."""

from huffleraft import HuffleraftError
from huffleraft.errors import BadRequest, ConditionFailed, NotLeader, SessionUnknown
from huffleraft.node.kv.transactions import Transaction
from huffleraft.node.machine.commands import SessionStamp
from huffleraft.raftstore import End, Put
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE
from tests.verification.service_simulator import excuses


async def use_service(world, caller):
    use = caller.rng.choice([_write_conditionally, _use_a_session, _look_at_a_lease, _redirect])
    await use(world, caller.api.local_api, world.unique("http/").decode())


async def _refuses(call, kind):
    try:
        outcome = await call
    except kind as error:
        return error
    raise AssertionError(f"expected {kind.__name__}, and not {outcome}")


async def _write_conditionally(world, service, key):
    keys = service.patient
    await _refuses(keys.set(key, b"", changed=()), ConditionFailed)
    first = (await keys.set(key, b"1")).index
    await keys.set(key, b"2", changed=(first,))
    await _refuses(keys.delete(key, changed=(first,)), ConditionFailed)
    assert world.log.current(key).value == b"2", world.log.current(key)


async def _use_a_session(world, service, key):
    keys = service.patient
    stamp = SessionStamp((await keys.register_session(owner="ann")).result.session, 1)
    await _refuses(keys.set(key, b"", session=stamp, owner="bob"), SessionUnknown)
    await keys.set(key, b"1", session=stamp, owner="ann")
    await _refuses(keys.delete(key, session=stamp, owner="ann"), BadRequest)
    await _refuses(keys.transact(Transaction(), session=stamp, owner="bob"), SessionUnknown)
    assert world.log.current(key).value == b"1", world.log.current(key)


async def _look_at_a_lease(world, service, key):
    keys, ttl = service.patient, 600
    granted = await keys.transact(Transaction(then=(Put(key, b"", ttl=ttl),)))
    lease = granted.result.steps[0].lease
    held = (await keys.lease_keys(lease)).result
    assert (held.seconds, held.keys) == (ttl, (key,)), held
    assert lease in (await keys.leases()).result, f"lease {lease} is not listed"
    left = (await keys.lease_time_left(lease)).result
    assert ttl - 4 * world.environment.timeout < (left or 0) <= ttl, f"{left} s are left"
    assert await keys.lease_outside((lease,), "other/") == lease, f"{key} is not outside"
    await keys.transact(Transaction(then=(End(lease),)))
    assert (await keys.lease_time_left(lease)).result is None, "a revoked lease has time left"
    assert lease not in (await keys.leases()).result, f"the revoked lease {lease} is listed"


async def _redirect(world, service, key):
    """Without forwarding, a follower names the leader."""
    began, leader, life = world.now, world.cluster.leader, NODE.get()
    if not excuses.event_may_move_the_leader(world, life, began) and leader.id != service.node_id:
        named = None
        try:
            await service.set(key, b"")
        except HuffleraftError as error:
            named = isinstance(error, NotLeader) and (error.leader_id, error.address)
        is_named = named == (leader.id, world.cluster.address(leader))
        assert is_named or excuses.event_changes_the_status(world, life, began), (
            f"the redirect names {named}"
        )
    await service.patient.get(key)
