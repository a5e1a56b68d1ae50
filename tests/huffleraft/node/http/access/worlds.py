"""Nodes whose states are equal inside a prefix, and differ everywhere outside it."""

from __future__ import annotations

from dataclasses import dataclass

from huffleraft import RaftStore
from huffleraft.node.kv.transactions import Acquire, Delete, Get, Grant, Put, Transaction
from huffleraft.node.machine.commands import SessionStamp

FOREIGN, MIXED, HOLDER, WAITER = 11, 12, 13, 14
"""Leases with keys outside the prefix, with keys on both sides, and for a lock outside it."""
OWN, EMPTY, UNKNOWN = 21, 22, 99
LEASES = (FOREIGN, MIXED, HOLDER, WAITER, OWN, EMPTY, UNKNOWN)

SECRET = b"secret"


@dataclass(frozen=True)
class Names:
    """Keys on both sides of *prefix*, and as close to its borders as keys can be."""

    prefix: str

    @property
    def inside(self) -> list[str]:
        return [self.prefix + rest for rest in ("", "a", "b", "/../zz", "\U0010ffff")]

    @property
    def outside(self) -> list[str]:
        stem, last = self.prefix[:-1], ord(self.prefix[-1])
        return ["\x01", stem, stem + chr(last - 1) + "z", stem + chr(last + 1), "\U0010ffff"]

    @property
    def all(self) -> list[str]:
        """Also the keys that have a lease, or exist in one world only."""
        more = [self.prefix + "leased", self.prefix + "lock", "!leased", "!lock", "!0", "!1"]
        return self.inside + self.outside + more


class World:
    """One of the two nodes.  Both get the same number of log entries, so their indexes agree."""

    def __init__(self, number: int, node: RaftStore, names: Names) -> None:
        self.node = node
        self.sessions: list[int] = []
        self._number = number
        self._names = names
        self._api = node.local_api
        self._foreign = {FOREIGN, MIXED}
        self._renewals = 0

    async def fill(self) -> None:
        names, secret = self._names, SECRET + b"%d" % self._number
        ttl = 5_000 + 4_000 * self._number
        steps = [
            *(Grant(ttl, lease) for lease in (FOREIGN, MIXED)),
            *(Grant(3_000, lease) for lease in (OWN, EMPTY)),
            *(Put(key, b"1") for key in names.inside),
            *(Put(key, secret) for key in names.outside * (1 + self._number)),
            Put(f"!{self._number}", secret),
            Put("!leased", secret, FOREIGN),
            Put(names.prefix + "leased", b"1", OWN),
            *(Put(f"{names.prefix}mixed{n}", b"1", MIXED) for n in range(4)),
            Put(f"\U0010fffe{self._number}", secret, MIXED),
        ]
        self._foreign |= {HOLDER, WAITER}
        for lease in (HOLDER, WAITER):
            steps += [Grant(ttl, lease), Acquire("!lock", secret, lease)]
        await self._api.transact(Transaction(then=tuple(steps)))
        for owner in ("staff", "app"):
            self.sessions.append((await self._api.register_session(owner=owner)).result.session)
        # The session stores this result, and replays it for the same sequence number.
        stamp = SessionStamp(self.sessions[0], 1)
        await self._api.transact(Transaction(then=(Get("!leased"),)), session=stamp, owner="staff")
        await self._api.make_backup()
        self._count_renewals()

    def _count_renewals(self) -> None:
        deadlines = self.node._opened.machine.lease_deadlines
        renew = deadlines.renew

        def counting(lease):
            self._renewals += lease in self._foreign
            return renew(lease)

        deadlines.renew = counting

    async def touch(self, mark: bytes) -> None:
        """Change keys on both sides in one entry, to values that start with *mark*."""
        steps = [Delete(key) for key in self._names.inside]  # The caller may hold one as a lock.
        steps += [Put(key, mark) for key in self._names.inside]
        steps += [Put(key, mark + SECRET + b"%d" % self._number) for key in self._names.outside]
        await self._api.transact(Transaction(then=tuple(steps)))

    async def outside(self) -> set[object]:
        """Return everything that the caller must not change."""
        prefix, table = self._names.prefix, self.node._opened.machine.lease_table
        facts: set[object] = {("renewals", self._renewals)}
        for row in (await self._api.select(b"\0")).result.keys:
            if not row.key.startswith(prefix):
                facts.add(row)
            elif row.lease in self._foreign and "mixed" not in row.key:
                facts.add(("attached to a foreign lease", row.key))
        for lease in self._foreign:
            facts.add((lease, table.seconds.get(lease), table.tickets.get(lease)))
        facts.update(one for one in table.tickets.values() if not one.key.startswith(prefix))
        return facts
