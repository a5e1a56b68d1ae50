"""The hashes of the state check, and what is concluded from them."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import nullcontext
from itertools import takewhile
from random import Random

import anyio
import pytest

from huffleraft.core import Apply, Configuration, Entry
from huffleraft.node.codec.keys import OWN
from huffleraft.node.codec.peer_messages import HashRequest, HashResponse
from huffleraft.node.kv.commands import Delete, Set, encode_command
from huffleraft.node.kv.state_machine import KvStateMachine
from huffleraft.node.machine import frozen_state
from huffleraft.node.machine.commands import Register
from huffleraft.node.ports import Row, SessionRow
from huffleraft.node.runtime.applier import Applier
from huffleraft.node.runtime.findings import Findings, compare
from huffleraft.node.runtime.peers.message_frames import decode_peer_message, encode_peer_message
from huffleraft.node.runtime.state_check.hasher import Hasher
from huffleraft.node.settings import NodeSettings
from huffleraft.node.store.memory import MemoryDisk, MemoryStore

KEYS = ["a", "a\0", "b", "é", "\uffff", "\U00010000", *(f"k{number}" for number in range(12))]


@pytest.fixture(autouse=True)
def small_slices(monkeypatch: pytest.MonkeyPatch) -> None:
    for name, value in {"SLICE_ROWS": 5, "SLICE_BYTES": 60, "PAGE_ROWS": 2}.items():
        monkeypatch.setattr(frozen_state, name, value)


def make_log(rng: Random) -> Iterator[Entry]:
    yield Entry(1, 1, Configuration.of({"n1": "n1.invalid:1"}, level=4))
    for index in range(2, 40):
        key = rng.choice(KEYS)
        put = Set(key, rng.randbytes(rng.randrange(30)))
        yield Entry(1, index, encode_command(rng.choice([put, put, put, Delete(key), Register()])))


async def replay(log: list[Entry], rng: Random, disk: MemoryDisk) -> KvStateMachine:
    """Return a state machine that has applied *log*, with flushes and restarts at random points."""
    machine = await KvStateMachine.open(MemoryStore(disk), 0)
    for entry in log:
        await machine.apply([entry])
        if rng.random() < 0.1:
            await machine.flush()
            if rng.random() < 0.5:
                machine = await KvStateMachine.open(MemoryStore(disk), entry.index)
    return machine


async def agree(leader: KvStateMachine, follower: KvStateMachine) -> bool:
    """Whether one pass finds the two equal."""
    findings = Findings("n1", lambda _: False)
    while findings.index is None:
        first = findings.next_key
        end, _ = await leader.find_slice(first, None)
        hashes = {}
        for node, machine in {"n1": leader, "n2": follower}.items():
            state = machine.freeze(memory=first == b"")
            rows = await state.hash_rows(first, end)
            assert rows is not None
            hashes[node] = rows | await state.hash_memory()
        findings.record(compare(HashRequest(leader.last_applied, first, end), hashes))
    return not findings.diverged


def damaged_copies(disk: MemoryDisk, rng: Random) -> Iterator[MemoryDisk]:
    key = rng.choice([key for key in disk.rows if key in KEYS])
    row = disk.rows[key]
    for rows in (
        disk.rows | {key: row._replace(value=row.value + b"!")},
        disk.rows | {key: row._replace(version=row.version + 1)},
        disk.rows | {key: row._replace(changed_index=1)},
        disk.rows | {rng.choice(KEYS) + "+": row},
        disk.rows | {OWN + "~": Row(b"", 1, 1)},
        disk.rows | {"": disk.rows[""]._replace(version=9)},
        {other: row for other, row in disk.rows.items() if other != key},
        {other: row for other, row in disk.rows.items() if other not in KEYS},
    ):
        yield MemoryDisk(rows=rows, sessions=disk.sessions)
    yield MemoryDisk(rows=disk.rows, sessions=disk.sessions | {99: SessionRow(0, 99, b"")})


@pytest.mark.long
@pytest.mark.anyio
@pytest.mark.parametrize("seed", range(6))
async def test_hashes_differ_exactly_when_states_do(seed: int) -> None:
    rng, disk = Random(seed), MemoryDisk()
    log = list(make_log(rng))
    one, other = await replay(log, rng, disk), await replay(log, rng, MemoryDisk())
    assert await agree(one, other)

    await one.flush()
    assert await agree(one, other)
    for copy in damaged_copies(disk, rng):
        damaged = await KvStateMachine.open(MemoryStore(copy), len(log))
        assert not await agree(*rng.sample([damaged, other], 2))


@pytest.mark.long
@pytest.mark.anyio
@pytest.mark.parametrize("seed", range(20))
async def test_only_whole_slices_of_keys_created_during_the_pass_are_skipped(
    seed: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(frozen_state, "SLICE_BYTES", 10**6)
    monkeypatch.setattr(frozen_state, "_SKIPPED_SLICES_MAX", 2)
    rng, created = Random(seed), {}
    log = [next(make_log(rng))]
    for index in range(2, 120):
        key = f"k{rng.randrange(60):02}"
        created.setdefault(key.encode(), index)
        log.append(Entry(1, index, encode_command(Set(key, b""))))
    machine = await replay(log, rng, MemoryDisk())
    await machine.flush()

    keys, began = sorted(created), rng.randrange(2, 20)
    for place, first in enumerate(keys[:-10]):
        new = len(list(takewhile(lambda key: created[key] > began, keys[place : place + 10])))
        assert await machine.find_slice(first, began) == (keys[place + max(new, 5)], new >= 5)


@pytest.mark.anyio
async def test_a_frozen_state_survives_later_entries_but_not_a_flush() -> None:
    log = list(make_log(Random(0)))
    machine = await replay(log[:20], Random(0), MemoryDisk())
    state = machine.freeze(memory=True)
    before = await state.hash_rows(b"", None), await state.hash_memory()

    await machine.apply(log[20:])
    assert (await state.hash_rows(b"", None), await state.hash_memory()) == before
    await machine.flush()
    assert await state.hash_rows(b"", None) is None


async def hash_after_batch(log: list[Entry], applied: int, index: int) -> dict[str, bytes] | None:
    """Request the hashes at *index*, and then apply the rest of *log* as one batch."""
    machine = await replay(log[:applied], Random(0), MemoryDisk())
    applier = Applier(
        machine,
        NodeSettings(),
        answer=lambda *_: None,
        notify=lambda: None,
        without_flushes=nullcontext,
    )
    responses, responded = [], anyio.Event()

    def respond(hashes: dict[str, bytes] | None) -> None:
        responses.append(hashes)
        responded.set()

    async with anyio.create_task_group() as tasks:
        tasks.start_soon(applier.run)
        Hasher(machine, applier, nullcontext, tasks).take(HashRequest(index, b"", None), respond)
        applier.put(Apply(tuple(log[applied:])))
        applier.release()
        await responded.wait()
        tasks.cancel_scope.cancel()
    return responses[0]


@pytest.mark.anyio
async def test_a_node_hashes_at_the_requested_index_or_not_at_all() -> None:
    log = list(make_log(Random(0)))
    expected = await hash_after_batch(log[:21], 5, 21)
    assert expected is not None
    for applied in 5, 20, 21:
        assert await hash_after_batch(log, applied, 21) == expected
    assert await hash_after_batch(log, 22, 21) is None


def record(findings: Findings, states: str, first: bytes = b"", end: bytes | None = None) -> None:
    """Record a slice in which each member's state is a letter, or a dash if it sent no hashes."""
    hashes = {f"n{n}": {"keys": one.encode()} for n, one in enumerate(states, 1) if one != "-"}
    findings.record(compare(HashRequest(7, first, end), hashes))


@pytest.mark.parametrize(
    "states, diverged",
    [("aaa", ""), ("baa", "1"), ("abc", "123"), ("a-b", "13"), ("aabab", "35"), ("aaabc", "45")],
)
def test_the_members_outside_the_majority_are_named(states: str, diverged: str) -> None:
    findings = Findings("n1", lambda _: False)
    record(findings, states)
    assert findings.diverged == tuple(f"n{number}" for number in diverged)


def test_a_difference_stays_until_a_whole_pass_disproves_it() -> None:
    findings = Findings("n1", lambda _: False)
    record(findings, "aab", b"", b"m")
    record(findings, "aaa", b"m", None)  # the rest of the same pass
    record(findings, "aa-")  # it is down
    record(findings, "aaa", b"", b"c")
    record(findings, "aaa", b"m", None)  # a slice was lost
    record(findings, "aaa", b"", b"m")
    record(findings, "aa-", b"m", None)  # it missed a slice
    assert findings.diverged == ("n3",)

    record(findings, "aaa", b"", b"m")
    record(findings, "aaa", b"m", None)
    assert not findings.diverged


@pytest.mark.parametrize(
    "passes, outvoted, undecided",
    [
        ("ba-", "", "12"),
        ("ba- baa", "1", ""),  # a third member decides the tie
        ("baa ba-", "1", ""),  # which stays decided while that member is down
        ("baa ba-a", "1", ""),
        ("baa bab", "1", "23"),  # the wrong state has spread, and must not win
        ("baa bab-a", "13", ""),
        ("baa aaa aba", "2", ""),
        ("abc", "", "123"),
    ],
)
def test_the_blame_does_not_move_while_a_difference_lasts_even_across_restarts(
    passes: str, outvoted: str, undecided: str
) -> None:
    findings = Findings("n1", lambda _: False)
    for states in passes.split():
        record(findings, states)
        findings = Findings("n1", lambda _: False, findings.differences)
    assert findings.outvoted == tuple(f"n{number}" for number in outvoted)
    assert findings.undecided == tuple(f"n{number}" for number in undecided)


def test_removing_a_supporter_does_not_make_the_correct_member_a_suspect() -> None:
    removed: set[str] = set()
    findings = Findings("n1", removed.__contains__)
    record(findings, "baa")
    removed.add("n3")
    record(findings, "ba-")
    assert findings.diverged == ("n1",)
    assert findings.suspects("n1")
    assert not findings.suspects("n1", among=("n1", "n4"))
    removed.add("n2")  # which is how an operator overrules a majority
    assert not findings.suspects("n1")


def test_only_parts_that_both_members_have_are_compared() -> None:
    hashes = {"n1": {"a": b"1", "b": b"1"}, "n2": {"a": b"1", "c": b"2"}, "n3": {"c": b"3"}}
    (difference,) = compare(HashRequest(7, b"", None), hashes).differences
    assert (difference.members, difference.part) == (("n2", "n3"), "c")


def test_the_messages_survive_encoding() -> None:
    request = HashRequest(7, b"\xff\x00", None)
    result = compare(request, {"n1": {"keys": b"1"}, "n2": {"keys": b"2"}})
    for message in request, HashResponse(request, 1, {"é": b"1"}), result:
        assert decode_peer_message(encode_peer_message(message)) == message
