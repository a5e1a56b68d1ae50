"""Cases that are not compared with etcd: no quorum, old cluster versions, and compacted history."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import anyio
import httpx2
import pytest

from huffleraft import MemoryDisk, RaftStore
from huffleraft.node.kv.limits import VALUE_BYTES_MAX
from tests.huffleraft.node.http.etcd.scripts import ALL, Document, Recorder, b
from tests.huffleraft.raftstore.stores import FAST, STABLE, TIMEOUT, stores
from tests.huffleraft.raftstore.test_cluster_versions import unpacked

pytestmark = pytest.mark.anyio


@pytest.fixture
def long_timeout(monkeypatch: pytest.MonkeyPatch) -> None:
    """Raise the API's short timeout, which three nodes can miss on a busy machine."""
    for module in ("node", "watches"):
        monkeypatch.setattr(f"huffleraft.node.http.etcd.{module}.TIMEOUT_SECONDS", TIMEOUT)


@asynccontextmanager
async def recorder_for(store: RaftStore) -> AsyncIterator[Recorder]:
    url = f"http://{store.advertised}"
    # Loading the system's CAs takes so long that leaders in this process would be deposed.
    async with httpx2.AsyncClient(base_url=url, trust_env=False, verify=False, timeout=60) as http:
        yield Recorder(http)


@asynccontextmanager
async def alone(disk: Path | None = None) -> AsyncIterator[tuple[RaftStore, Recorder]]:
    async with (
        RaftStore.open(
            disk or MemoryDisk(), listen="127.0.0.1:0", create=True, settings=FAST
        ) as store,
        recorder_for(store) as ask,
    ):
        yield store, ask


@pytest.mark.full
async def test_without_a_quorum_requests_fail_quickly_so_that_clients_try_another_node(
    tmp_path: Path,
) -> None:
    async with stores(tmp_path, settings=STABLE) as cluster:
        left = (await cluster.followers())[0]
        async with recorder_for(left) as ask:
            await ask("kv/put", key=b("k"), value=b("1"))
            await ask("kv/range", key=b("k"), serializable=True)
            for node_id in [one for one in cluster.running if one != left.node_id]:
                await cluster.close(node_id)
            for path in ("kv/put", "kv/range", "kv/txn", "lease/grant"):
                with anyio.fail_after(2.5):
                    refused = await ask(path, key=b("k"))
                assert (ask.responses[-1][1], refused["code"]) == (503, 14)
            with anyio.fail_after(2.5):
                await ask("lease/keepalive", ID=7)
            assert ask.responses[-1][1] == 503
            stale = await ask("kv/range", key=b("k"), serializable=True)
            assert stale["kvs"][0]["value"] == b("1")
            assert len((await ask("cluster/member/list"))["members"]) == 3
        await cluster.close(left.node_id)
        # Before its restart, the node may have served newer data.
        async with recorder_for(await cluster.open(left.node_id)) as ask:
            for path in ("kv/range", "watch"):
                await ask(path, key=b("k"), serializable=True, create_request={"key": b("k")})
                assert ask.responses[-1][1] == 503


@pytest.mark.long
@pytest.mark.usefixtures("long_timeout")
async def test_a_write_returns_the_revision_that_it_creates(tmp_path: Path) -> None:
    async with (
        stores(tmp_path, settings=STABLE) as cluster,
        recorder_for((await cluster.followers())[0]) as ask,
    ):
        made: dict[str, str] = {}

        async def put(key: str) -> None:
            put = {"request_put": {"key": key}}
            made[key] = (await ask("kv/txn", success=[put]))["header"]["revision"]
            made[key] = (await ask("kv/put", key=key))["header"]["revision"]

        async with anyio.create_task_group() as tasks:
            for key in "abcdefgh":  # concurrently
                tasks.start_soon(put, b(key))
        found = (await ask("kv/range", **ALL))["kvs"]
        assert {one["key"]: one["mod_revision"] for one in found} == made
        gone = (await ask("kv/deleterange", key=b("a")))["header"]["revision"]
        async with ask.watching(**ALL, start_revision=gone) as messages:
            (event,) = (await messages.next())["result"]["events"]
            assert event["kv"]["mod_revision"] == gone


@pytest.mark.long
@pytest.mark.parametrize("serializable", [True, False])
@pytest.mark.usefixtures("long_timeout")
async def test_a_client_that_reads_and_then_watches_misses_nothing(
    tmp_path: Path, serializable: bool
) -> None:
    """Like Patroni, it watches from exactly the revision of its read, while others write."""
    seen: list[Document] = []

    async def write(store: RaftStore) -> None:
        async with recorder_for(store) as ask:
            for number in range(40):
                await ask("kv/put", key=b(f"k{number % 7}"), value=b(str(number)))
                await ask("kv/deleterange", key=b(f"k{number % 5}"))
            await ask("kv/put", key=b("last"))

    async def follow(store: RaftStore) -> None:
        async with recorder_for(store) as ask:
            read = await ask("kv/range", **ALL, serializable=serializable)
            known = {one["key"]: one for one in read.get("kvs", ())}
            assert "header" in read, read
            now = int(read["header"]["revision"])
            async with ask.watching(**ALL, start_revision=now) as messages:
                while b("last") not in known:
                    for event in (await messages.next())["result"].get("events", ()):
                        kv = event["kv"]
                        assert int(kv["mod_revision"]) >= now
                        if event.get("type") == "DELETE":
                            known.pop(kv["key"], None)
                        else:
                            known[kv["key"]] = kv
            seen.append(known)

    async with stores(tmp_path, settings=STABLE) as cluster:
        followers = await cluster.followers()
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(write, followers[0])
            for store in (*cluster.running.values(),) * 2:
                tasks.start_soon(follow, store)
                await anyio.lowlevel.checkpoint()
        async with recorder_for(followers[1]) as ask:
            last = {one["key"]: one for one in (await ask("kv/range", **ALL))["kvs"]}
    assert seen == [last] * 6


async def test_a_key_from_before_cluster_version_4_counts_as_created_at_index_1(
    tmp_path: Path,
) -> None:
    async with alone(unpacked(3, tmp_path / "node")) as (_, ask):
        (apple,) = (await ask("kv/range", key=b("apple")))["kvs"]
        assert (apple["version"], apple["create_revision"]) == ("2", "1")
        compare = {"key": b("apple"), "target": "CREATE", "create_revision": "1"}
        assert (await ask("kv/txn", compare=[compare]))["succeeded"]


async def test_a_watch_before_the_retained_history_is_cancelled_with_the_compact_revision(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("huffleraft.node.kv.history.HISTORY_BYTES", 1)
    monkeypatch.setattr("huffleraft.node.kv.history._PART_BYTES", 1)
    async with alone() as (_, ask):
        revisions = [(await ask("kv/put", key=b("k")))["header"]["revision"] for _ in range(3)]
        async with ask.watching(key=b("k"), start_revision=revisions[0]) as messages:
            result = (await messages.next())["result"]
            assert result["canceled"]
            assert result["compact_revision"] == revisions[2]
        await ask.watch("k", key=b("k"), start_revision=revisions[2])
        old = await ask("kv/range", key=b("k"), revision=revisions[0])
        assert (ask.responses[-1][1], old["code"]) == (400, 11)


async def test_a_watch_reports_the_previous_value_if_it_is_known(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("huffleraft.node.kv.history.HISTORY_BYTES", 2_000)
    monkeypatch.setattr("huffleraft.node.kv.history._PART_BYTES", 300)
    async with alone() as (_, ask):
        await ask("kv/put", key=b("quiet"), value=b("old"))
        for number in range(20):
            await ask("kv/put", key=b("k"), value=b(str(number)))
        async with ask.watching(**ALL, prev_kv=True) as messages:
            for key, previous in (("k", b("19")), ("quiet", None)):
                await ask("kv/deleterange", key=b(key))
                (event,) = (await messages.next())["result"]["events"]
                assert event.get("prev_kv", {}).get("value") == previous


async def test_an_old_revision_can_be_read_if_nothing_in_the_range_has_changed_since() -> None:
    async with alone() as (_, ask):
        first = (await ask("kv/put", key=b("a")))["header"]["revision"]
        await ask("kv/put", key=b("b"))
        assert (await ask("kv/range", key=b("a"), revision=first))["count"] == "1"
        assert (await ask("kv/range", **ALL, revision=first))["code"] == 11


@pytest.mark.long
async def test_errors_have_etcds_format() -> None:
    async with alone() as (_, ask):
        for path, status, code, fields in (
            ("kv/put", 400, 3, {"key": b(b"\xff")}),
            ("kv/put", 400, 3, {"key": "?"}),
            ("kv/put", 400, 3, {"key": b("k" * 5_000)}),
            ("kv/put", 400, 3, {"key": b("k"), "value": b(bytes(VALUE_BYTES_MAX + 1))}),
            ("kv/put", 413, 3, {"key": b("k"), "value": b(bytes(3 * VALUE_BYTES_MAX))}),
            ("kv/range", 400, 3, {"key": b("k"), "sort_order": "UPWARDS"}),
            ("kv/range", 400, 3, {"key": b("k"), "range_end": b("k" * 5_000)}),
            ("kv/txn", 400, 3, {"compare": [{"key": b("k"), "version": 2**63}]}),
            ("watch", 400, 3, {}),
            ("watch", 400, 3, {"create_request": {"key": b("k"), "filters": ["ALL"]}}),
            ("kv/compaction", 404, 5, {}),
        ):
            refused = await ask(path, **fields)
            assert (ask.responses[-1][1], refused["code"]) == (status, code), path
            assert refused["error"] == refused["message"]
        assert "POST /v3/kv/put, " in (await ask("kv/compaction"))["message"]
        for body in (b"{", b"[]", b"\xff", b"[" * 100_000):
            response = await ask.http.post("/v3/kv/put", content=body)
            assert (response.status_code, response.json()["code"]) == (400, 3)
        largest = b(bytes(VALUE_BYTES_MAX))
        await ask("kv/put", key=b("k"), value=largest)
        assert (await ask("kv/range", key=b("k")))["kvs"][0]["value"] == largest
