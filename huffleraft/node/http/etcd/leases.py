"""The handlers for etcd's Lease service. When a lease expires, its keys are deleted."""

from __future__ import annotations

from typing import Final

from huffleraft.node.http.access_leases import require_leases_within
from huffleraft.node.http.change_streams import require_within
from huffleraft.node.http.etcd.decoding import decode, decode_all
from huffleraft.node.http.etcd.messages import LeaseRequest, Message, message
from huffleraft.node.http.etcd.node import Deadline, EtcdNode
from huffleraft.node.http.etcd.refusals import Code, Refusal
from huffleraft.node.http.messages import Request
from huffleraft.node.kv.key_rows import LEASES, lease_keys_prefix
from huffleraft.node.kv.limits import LEASE_SECONDS_MAX
from huffleraft.node.kv.transactions import End, Grant
from huffleraft.node.machine.ranges import Range

_SECONDS_MIN: Final = 2
"""The minimum TTL of a lease, in seconds. As in etcd, a shorter TTL is raised to this value."""

_ETCD_SECONDS_MAX: Final = 9_000_000_000
"""The longest TTL that etcd accepts in a request."""


class EtcdLeases:
    """The handlers for the routes under `/v3/lease`. They raise Refusal or the store's errors."""

    def __init__(self, node: EtcdNode) -> None:
        self._node = node

    async def grant(self, request: Request) -> Message:
        """Grant a lease."""
        body = decode(LeaseRequest, request)
        if body.TTL > _ETCD_SECONDS_MAX:
            raise Refusal(Code.OUT_OF_RANGE, "etcdserver: too large lease TTL")
        # In etcd's API the requested TTL is only advisory. The response has the actual TTL.
        seconds = min(max(body.TTL, _SECONDS_MIN), LEASE_SECONDS_MAX)
        done = await self._node.do(request, Grant(seconds, body.ID))
        return message(header=self._node.header(done.index), ID=done.steps[0].lease, TTL=seconds)

    async def revoke(self, request: Request) -> Message:
        """Revoke a lease and delete its keys."""
        if lease := decode(LeaseRequest, request).ID:
            done = await self._node.do(request, End(lease))
            if done.steps[0].succeeded is not False:
                return {"header": self._node.header(done.index)}
        raise Refusal(Code.NOT_FOUND, "etcdserver: requested lease not found")

    async def keep_alive(self, request: Request) -> list[Message]:
        """Renew the lease named in each message. The result for an expired lease has no `TTL`."""
        deadline = Deadline()
        return [
            {"result": await self._renew(body.ID, request.prefix, deadline)}
            for body in decode_all(LeaseRequest, request)
        ]

    async def _renew(self, lease: int, prefix: str, deadline: Deadline) -> Message:
        if not lease:
            return message(header=self._node.header(self._node.api.applied))
        await require_leases_within(self._node.api.patient, lease, prefix, deadline.seconds_left())
        renewed = await self._node.api.patient.renew_lease(lease, timeout=deadline.seconds_left())
        header = self._node.header(renewed.index)
        return message(header=header, ID=lease, TTL=int(renewed.result or 0))

    async def time_to_live(self, request: Request) -> Message:
        """Return the time until a lease expires and, if requested, the keys attached to it."""
        body, api, deadline = decode(LeaseRequest, request), self._node.api, Deadline()
        if not body.ID:
            return message(header=self._node.header(api.applied), TTL=-1)
        await require_leases_within(api.patient, body.ID, request.prefix, deadline.seconds_left())
        left = await api.patient.lease_time_left(body.ID, timeout=deadline.seconds_left())
        header = self._node.header(left.index)
        if left.result is None:
            return message(header=header, ID=body.ID, TTL=-1)
        await self._node.admit(request, Range.of_prefix(lease_keys_prefix(body.ID)), deadline)
        held = (await api.patient.lease_keys(body.ID, timeout=deadline.seconds_left())).result
        keys = held.keys if body.keys else ()
        for key in keys:
            require_within(key, request.prefix)
        return message(
            header=header,
            ID=body.ID,
            TTL=int(left.result),
            grantedTTL=held.seconds,
            keys=[key.encode() for key in keys],
        )

    async def leases(self, request: Request) -> Message:
        """List the ids of all leases."""
        require_within("", request.prefix)
        deadline = Deadline()
        await self._node.admit(request, Range.of_prefix(LEASES), deadline)
        found = await self._node.api.patient.leases(timeout=deadline.seconds_left())
        leases = [{"ID": str(lease)} for lease in found.result]
        return message(header=self._node.header(found.index), leases=leases)
