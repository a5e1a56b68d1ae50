"""Results have the same truth values in the store and the client, for threads and tasks."""

import pickle
from collections.abc import AsyncIterator, Iterator

import pytest
from msgspec.structs import replace

from huffleraft import Client, RaftStore, SyncClient
from huffleraft.client import Attempt, Leads, Left, MembersChanged, Mismatch, Read
from huffleraft.node.store.memory import MemoryDisk
from huffleraft.raftstore import SyncRaftStore


@pytest.fixture(scope="module")
def store() -> Iterator[SyncRaftStore]:
    with RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as opened:
        yield opened


@pytest.fixture(params=["store", "client"])
def api(store: SyncRaftStore, request: pytest.FixtureRequest) -> Iterator[object]:
    if request.param == "store":
        yield store
    else:
        with SyncClient(store.address) as client:
            yield client


def test_only_a_missing_key_and_a_failed_cas_are_false(api: SyncRaftStore | SyncClient) -> None:
    assert not api.get("k")
    assert not api.get("k", consistency="stale")
    assert not api.cas("k", b"1", b"2")
    assert api.cas("k", None, b"")
    assert not api.cas("k", None, b"")
    assert api.get("k")  # empty, but present
    done: list[object] = [api.set("k", b""), api.delete("k")]
    done += [api.delete("k"), api.page("k"), api.members()]  # even if empty
    assert all(done)


def test_each_job_is_claimed_once(api: SyncRaftStore | SyncClient) -> None:
    jobs = [f"job-{number}" for number in range(4)]
    claims = [
        (job, worker)
        for worker in (b"anna", b"ben", b"cleo")
        for job in jobs
        if api.cas(job, None, worker)
    ]
    assert claims == [(job, b"anna") for job in jobs]
    for job in jobs:
        api.delete(job)


@pytest.mark.anyio
async def test_the_async_interfaces_have_the_same_truth_values() -> None:
    async def apis() -> AsyncIterator[RaftStore | Client]:
        async with RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store:
            yield store
            async with Client(store.address) as client:
                yield client
            here = store.local_api
            assert not await here.get("k")
            assert not await here.cas("k", b"1", b"2")
            assert await here.delete("k")

    async for api in apis():
        assert not await api.get("k")
        assert await api.cas("k", None, b"")
        assert not await api.cas("k", None, b"")
        assert await api.get("k")
        assert all([await api.delete("k")])


def test_a_missing_key_has_no_value(store: SyncRaftStore) -> None:
    """So `get(key).value` is valid, also for a type checker, whatever `get` returns."""
    missing = store.get("k")
    assert (missing.value, missing.version, missing.index) == (None, None, None)


@pytest.mark.parametrize(
    "result",
    [
        Mismatch(current=None, version=None, replayed=False, attempts=()),
        Read(value=None, version=None, index=None, attempts=()),
        MembersChanged(members=(), removed=(), index=1, retry_after=0.2, attempts=()),
    ],
    ids=lambda result: type(result).__name__,
)
def test_a_false_result_can_be_pickled_hashed_and_compared(result: object) -> None:
    again = pickle.loads(pickle.dumps(result))
    assert (again, hash(again), bool(again)) == (result, hash(result), False)
    assert again != Read(value=b"", version=1, index=7, attempts=())


def test_results_are_compared_by_their_class_and_fields_but_not_their_attempts() -> None:
    left = Left(node_id="n1", index=1, attempts=())
    retried = replace(left, attempts=(Attempt(endpoint="a:1", code=None, definite=True),))
    assert (left == retried, left != retried, hash(left)) == (True, False, hash(retried))
    assert left != replace(left, index=2)
    assert left != Leads(node_id="n1", term=1, attempts=())
    assert left != "n1"
