"""What a machine may be asked, of few keys and leases: so that they meet again and again."""

from __future__ import annotations

from collections.abc import Sequence
from random import Random

from huffleraft.core import Configuration
from huffleraft.kv import transactions
from huffleraft.kv.commands import Cas, Delete, Set, Transact, encode_command
from huffleraft.kv.queries import Get, Scan, Select, encode_query
from huffleraft.kv.transactions import End, Grant, Put, Transaction
from huffleraft.levels import NEWEST
from huffleraft.machine.commands import Register, SessionStamp

KEYS = [f"k{number}" for number in range(5)]
QUERIES = [
    encode_query(query)
    for query in (*map(Get, KEYS), Scan("k", "", 9, True), Select(b"k", b"l", 2, True))
]
_OF_RANGES = transactions.Get(prefix="k"), transactions.Delete(prefix="k")


def members(*learners: str) -> Configuration:
    """The node that is alone, and *learners*."""
    return Configuration.of({"alone": "a:1"}, {one: f"{one}:1" for one in learners}, level=NEWEST)


def any_payload(chance: Random, sessions: Sequence[int]) -> bytes | Configuration:
    """Half of the commands are under one of *sessions*."""
    number = chance.randrange(1_000_000)
    key, value = chance.choice(KEYS), b"%d " % number * chance.randint(1, 25)
    stamp = None
    if sessions and chance.random() < 0.5:
        stamp = SessionStamp(chance.choice(sessions), chance.randint(1, 9))
    lease = chance.randint(1, 2)
    steps = Grant(9, lease), Put(key, value, lease), End(lease), *_OF_RANGES
    transact = Transact(Transaction(then=tuple(chance.choices(steps, (3, 3, 2, 3, 1)))), stamp)
    kinds = Set(key, value, stamp), transact, Register(), Delete(key, stamp)
    (kind,) = chance.choices((*kinds, Cas(key, None, value, stamp), None), (10, 7, 2, 2, 2, 1))
    return members(f"m{number}") if kind is None else encode_command(kind)
