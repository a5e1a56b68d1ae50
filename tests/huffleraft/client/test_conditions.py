"""What a result says to an `if`: the same at the store and at the client, for threads and tasks."""

import pickle
from collections.abc import AsyncIterator, Iterator

import pytest

from huffleraft import Client, RaftStore, SyncClient
from huffleraft.client import Mismatch, Read
from huffleraft.kv.queries import Found, Missing
from huffleraft.kv.results import CasMismatch, Removed
from huffleraft.raftstore import SyncRaftStore
from huffleraft.store.memory import MemoryDisk


@pytest.fixture(scope="module")
def store() -> Iterator[SyncRaftStore]:
    with RaftStore.open(MemoryDisk()) as opened:
        yield opened


@pytest.fixture(params=["store", "client"])
def asked(store: SyncRaftStore, request: pytest.FixtureRequest) -> Iterator[object]:
    if request.param == "store":
        yield store
    else:
        assert store.address is not None
        with SyncClient(store.address) as client:
            yield client


def test_only_a_missing_key_and_a_failed_cas_are_false(asked: SyncRaftStore | SyncClient) -> None:
    assert not asked.get("k")
    assert not asked.get("k", consistency="stale")
    assert not asked.cas("k", b"1", b"2")
    assert asked.cas("k", None, b"")
    assert not asked.cas("k", None, b"")
    assert asked.get("k")  # empty, and there
    done: list[object] = [asked.set("k", b""), asked.delete("k")]
    done += [asked.delete("k"), asked.page("k"), asked.members()]  # nothing is there, as asked
    assert all(done)


def test_each_job_is_claimed_once(asked: SyncRaftStore | SyncClient) -> None:
    jobs = [f"job-{number}" for number in range(4)]
    claims = [
        (job, worker)
        for worker in (b"anna", b"ben", b"cleo")
        for job in jobs
        if asked.cas(job, None, worker)
    ]
    assert claims == [(job, b"anna") for job in jobs]
    for job in jobs:
        asked.delete(job)


@pytest.mark.anyio
async def test_tasks_are_told_the_same() -> None:
    async def askers() -> AsyncIterator[RaftStore | Client]:
        async with RaftStore.open(MemoryDisk()) as store:
            yield store
            assert store.address is not None
            async with Client(store.address) as client:
                yield client
            here = store.local_api
            assert not await here.get("k")
            assert not await here.cas("k", b"1", b"2")
            assert await here.delete("k")

    async for asked in askers():
        assert not await asked.get("k")
        assert await asked.cas("k", None, b"")
        assert not await asked.cas("k", None, b"")
        assert await asked.get("k")
        assert all([await asked.delete("k")])


def test_what_is_missing_has_no_value(store: SyncRaftStore) -> None:
    """So that `get(key).value` may be asked, and checked by types, wherever `get` is."""
    missing = store.get("k")
    assert (missing.value, missing.version, missing.index) == (None, None, None)


@pytest.mark.parametrize(
    "result",
    [
        Missing(7),
        CasMismatch(b"1", 1, 7, 3),
        Mismatch(current=None, version=None, replayed=False, attempts=()),
        Read(value=None, version=None, index=None, attempts=()),
    ],
    ids=lambda result: type(result).__name__,
)
def test_what_is_false_is_a_value_like_any_other(result: object) -> None:
    again = pickle.loads(pickle.dumps(result))
    assert (again, hash(again), bool(again)) == (result, hash(result), False)
    assert again != Found(b"", 1, 7, 7)
    assert again != Removed(7, existed=False)
