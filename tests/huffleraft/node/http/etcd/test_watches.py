"""Watch streams: progress, the loss of the leader, and several watches in one request."""

from __future__ import annotations

from base64 import b64decode
from pathlib import Path
from random import Random

import anyio
import pytest

from huffleraft.node.http.etcd.messages import WatchCreate
from huffleraft.node.http.etcd.watchers import Watcher
from tests.huffleraft.node.http.etcd.scripts import Document, b
from tests.huffleraft.node.http.etcd.test_routes import alone, recorder_for
from tests.huffleraft.raftstore.stores import FAST, TIMEOUT, stores
from tests.support.seed import SEED, seed_on_failure

pytestmark = pytest.mark.anyio


@pytest.fixture(autouse=True)
def short_ticks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("huffleraft.node.http.etcd.watches.TICK_SECONDS", 0.02)


def create(key: str, **more: object) -> Document:
    return {"create_request": {"key": b(key), **more}}


async def test_only_a_watch_that_asks_for_progress_gets_messages_without_events() -> None:
    async with (
        alone() as (_, ask),
        ask.streaming(create("k", filters=["NOPUT"])) as quiet,
        ask.streaming(create("other", progress_notify=True)) as notified,
    ):
        assert (await quiet.next())["result"]["created"]
        assert (await notified.next())["result"]["created"]
        revision = (await ask("kv/put", key=b("k")))["header"]["revision"]
        reports = 0
        while reports < 3:  # so several ticks have passed for the quiet watch, too
            result = (await notified.next())["result"]
            assert list(result) == ["header"]
            reports += result["header"]["revision"] == revision
        await ask("kv/deleterange", key=b("k"))
        assert (await quiet.next())["result"]["events"][0]["type"] == "DELETE"


def test_a_node_that_is_behind_the_start_of_a_watch_reports_no_progress() -> None:
    watcher = Watcher(WatchCreate(b"k", start_revision=10, progress_notify=True), now=5)
    assert [watcher.take_progress(revision) for revision in (8, 9)] == [False, True]


@pytest.mark.long
async def test_a_watch_outlasts_the_leader_unless_it_requires_one(tmp_path: Path) -> None:
    header = "Grpc-Metadata-Hasleader: true\r\n"
    async with stores(tmp_path, settings=FAST) as cluster:
        left = (await cluster.followers())[0]
        others = [one for one in cluster.running if one != left.node_id]
        async with (
            recorder_for(left) as ask,
            ask.streaming(create("k")) as lenient,
            ask.streaming(create("k"), headers=header) as strict,
        ):
            with anyio.fail_after(TIMEOUT):
                assert (await lenient.next())["result"]["created"]
                assert (await strict.next())["result"]["created"]
                for node_id in others:
                    await cluster.close(node_id)
                assert (await strict.next())["error"]["message"] == "etcdserver: no leader"
                await cluster.open(others[0])
                while "header" not in await ask("kv/put", key=b("k")):
                    pass
                assert (await lenient.next())["result"]["events"][0]["kv"]["key"] == b("k")


async def test_a_compacted_watch_does_not_end_the_others_of_its_stream(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("huffleraft.node.kv.history.HISTORY_BYTES", 1)
    monkeypatch.setattr("huffleraft.node.kv.history._PART_BYTES", 1)
    async with alone() as (_, ask):
        revisions = [(await ask("kv/put", key=b("k")))["header"]["revision"] for _ in range(3)]
        old = create("k", start_revision=revisions[0], watch_id=7)
        async with ask.streaming(old, create("k", start_revision=revisions[2])) as messages:
            _, _, canceled, event = [(await messages.next())["result"] for _ in range(4)]
        assert (canceled["watch_id"], canceled["compact_revision"]) == ("7", revisions[2])
        assert event["events"][0]["kv"]["mod_revision"] == revisions[2]


async def test_each_watch_of_a_stream_gets_exactly_its_own_events() -> None:
    rng, keys = Random(SEED), "abcde"
    log: list[tuple[int, str, str, str | None]] = []  # revision, key, type, previous value
    values: dict[str, str] = {}
    async with alone() as (_, ask):
        for number in range(25):
            key = rng.choice(keys)
            previous = values.pop(key, None)
            if previous is not None and rng.random() < 0.4:
                kind, response = "DELETE", await ask("kv/deleterange", key=b(key))
            else:
                values[key] = b(str(number))
                kind, response = "PUT", await ask("kv/put", key=b(key), value=values[key])
            log.append((int(response["header"]["revision"]), key, kind, previous))

        requests, expected = [], []
        for _ in range(30):
            first, end = sorted(rng.sample(keys + "f", 2))
            start, prev_kv = rng.choice(log)[0], rng.random() < 0.5
            filters = rng.sample(["NOPUT", "NODELETE"], rng.choice([0, 0, 1]))
            options = {"start_revision": start, "prev_kv": prev_kv, "filters": filters}
            requests.append(create(first, range_end=b(end), **options))
            expected.append(
                [
                    (revision, key, kind, previous if prev_kv else None)
                    for revision, key, kind, previous in log
                    if revision >= start and first <= key < end and "NO" + kind not in filters
                ]
            )

        found: list[list[object]] = [[] for _ in requests]
        async with ask.streaming(*requests, {"progress_request": {}}) as messages:
            # The progress message comes after all events up to its revision.
            while (result := (await messages.next())["result"]).get("watch_id") != "-1":
                for event in result.get("events", ()):
                    kv, previous = event["kv"], event.get("prev_kv", {}).get("value")
                    key, kind = b64decode(kv["key"]).decode(), event.get("type", "PUT")
                    watch_id = int(result.get("watch_id", 0))
                    found[watch_id].append((int(kv["mod_revision"]), key, kind, previous))
    with seed_on_failure(f"pytest {__file__}"):
        assert found == expected
