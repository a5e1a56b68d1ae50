"""Log entries of level 4 replay to the state that the release which wrote them had in memory.

The expected hashes were computed by commit 2a13f0a, with all rows in memory.
"""

from random import Random

import anyio
import pytest

from huffleraft.core.configuration import Configuration
from huffleraft.core.log import Entry
from huffleraft.node.kv.commands import Transact, encode_command
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.kv.transactions import Add, Compare, Delete, End, Get, Grant, Put, Transaction
from huffleraft.node.machine.commands import Register, SessionStamp
from tests.huffleraft.node.kv.memory_rows import MemoryRows

HASH = "e2d61cf54721540187c752f2b552cc0f33d187e8e6764f2c0db7407dd7442b44"


def transactions(random):
    """Yield transactions that reach the real limits, and every kind of refusal."""
    yield Transaction(then=(Grant(60, 1), Grant(60, 2)))
    for start in range(0, 10_100, 100):
        numbers = range(start, start + 100)
        value = b"v" * (1_100 if start < 1_500 else 1)
        lease = 1 if 1_000 <= start < 3_500 else 0
        yield Transaction(then=tuple(Put(f"k/{number:05}", value, lease) for number in numbers))
    yield Transaction(then=(Put("k/01400", b"odd"), Put("z", b"text", lease=1)))
    yield Transaction(then=(Delete("k/00000"), Delete(prefix="k/")))
    yield Transaction(then=(Get(prefix="k/00"),))
    yield Transaction(then=(Add("z"),))
    prefixes = ["k/", "k/00", "k/014", "k/0140", "k/09", "k/1"]
    for _ in range(40):
        prefix = random.choice(prefixes)
        steps = [
            Get(prefix=prefix),
            Get(prefix=prefix[:4] + "140", values=False),
            Delete(prefix=f"k/0{random.randrange(40, 99)}", previous=True),
            Add(random.choice("nz")),
            Put("missing", None),
            Put("t", b"", ttl=5),
            Put("l", b"", lease=random.randint(1, 3)),
            Grant(5, 2),
            End(random.randint(1, 3)),
        ]
        yield Transaction(
            when=(Compare(range=(b"k/", b"k/015"), is_="!=", to=random.choice([b"odd", b""])),),
            then=(Add("then"), random.choice(steps)),
            otherwise=(Add("otherwise"), *random.sample(steps, 2)),
        )
    yield Transaction(
        when=(Compare(prefix="", of="version", is_=">"),), then=(Delete(prefix="k/"),)
    )


def log():
    random, commands = Random(1), []
    for transaction in transactions(random):
        session = SessionStamp(len(commands) + 2, 1)  # each result stays in a session of its own
        prefix = random.choice(["", "k/"])
        commands += [Register(), Transact(transaction, session, None, prefix)]
    entries = [Entry(1, at, encode_command(one)) for at, one in enumerate(commands, start=2)]
    return [Entry(1, 1, Configuration.of({"n1": "a:1"}, level=4)), *entries]


async def replay(flush_at):
    machine = await KvStateMachine.open(MemoryRows(), 0)
    for entry in log():
        await machine.apply([entry])
        if entry.index in flush_at:
            await machine.flush()
    digest, _ = await machine.digest()
    return digest.hex()


@pytest.mark.long
@pytest.mark.parametrize("flush_at", [(), (207, 250)], ids=["memory", "disk"])
def test_the_state_hash_is_that_of_the_release(flush_at):
    assert anyio.run(replay, flush_at) == HASH
