"""Leases: keys that end unless somebody keeps them alive."""

from __future__ import annotations

from typing import Final

from huffleraft.http.access_leases import require_leases_within
from huffleraft.http.change_streams import require_within
from huffleraft.http.etcd.messages import LeaseRequest, Message, message, parsed
from huffleraft.http.etcd.node import SECONDS, EtcdNode
from huffleraft.http.etcd.refusals import Code, Refusal
from huffleraft.http.messages import Request
from huffleraft.kv.limits import LEASE_SECONDS_MAX
from huffleraft.kv.transactions import End, Grant

_SECONDS_MIN: Final = 2
"""As etcd has it: who asks for less gets so much."""


class EtcdLeases:
    """The routes below `/v3/lease`.  All raise Refusal, and what the store raises."""

    def __init__(self, node: EtcdNode) -> None:
        self._node = node

    async def grant(self, request: Request) -> Message:
        """Begin one."""
        asked = parsed(LeaseRequest, request)
        if asked.TTL > LEASE_SECONDS_MAX:
            raise Refusal(Code.OUT_OF_RANGE, "etcdserver: too large lease TTL")
        seconds = max(asked.TTL, _SECONDS_MIN)
        done = await self._node.do(request, Grant(seconds, asked.ID))
        return message(header=self._node.header(done.index), ID=done.steps[0].lease, TTL=seconds)

    async def revoke(self, request: Request) -> Message:
        """End one, with its keys."""
        done = await self._node.do(request, End(_named(request).ID))
        if done.steps[0].succeeded is False:
            raise _not_found()
        return {"header": self._node.header(done.index)}

    async def keep_alive(self, request: Request) -> Message:
        """Give one its full term again; without a `TTL` it is over."""
        lease = _named(request).ID
        await require_leases_within(self._node.api.patient, lease, request.prefix, SECONDS)
        renewed = await self._node.api.patient.renew_lease(lease, timeout=SECONDS)
        header = self._node.header(renewed.index)
        return {"result": message(header=header, ID=lease, TTL=int(renewed.result or 0))}

    async def time_to_live(self, request: Request) -> Message:
        """How long one still runs, and its keys."""
        asked = _named(request)
        await require_leases_within(self._node.api.patient, asked.ID, request.prefix, SECONDS)
        left = await self._node.api.patient.lease_time_left(asked.ID, timeout=SECONDS)
        header = self._node.header(left.index)
        if left.result is None:
            return message(header=header, ID=asked.ID, TTL=-1)
        held = (await self._node.api.patient.lease_keys(asked.ID, timeout=SECONDS)).result
        keys = held.keys if asked.keys else ()
        for key in keys:
            require_within(key, request.prefix)
        return message(
            header=header,
            ID=asked.ID,
            TTL=int(left.result),
            grantedTTL=held.seconds,
            keys=[key.encode() for key in keys],
        )

    async def leases(self, request: Request) -> Message:
        """All that there are."""
        require_within("", request.prefix)
        found = await self._node.api.patient.leases(timeout=SECONDS)
        leases = [message(ID=lease) for lease in found.result]
        return message(header=self._node.header(found.index), leases=leases)


def _named(request: Request) -> LeaseRequest:
    """What *request* asks of a lease.  Raises Refusal where it names none."""
    asked = parsed(LeaseRequest, request)
    if not asked.ID:
        raise _not_found()
    return asked


def _not_found() -> Refusal:
    return Refusal(Code.NOT_FOUND, "etcdserver: requested lease not found")
