"""Unusual but valid requests, limits, and metrics. None of these tests needs a real etcd."""

from __future__ import annotations

import json
from base64 import encodebytes
from random import Random

import pytest

from huffleraft.node.kv.limits import LEASE_SECONDS_MAX
from tests.huffleraft.node.http.etcd.generated import RandomRequests
from tests.huffleraft.node.http.etcd.scripts import ALL, b
from tests.huffleraft.node.http.etcd.test_routes import alone
from tests.huffleraft.node.http.test_metrics import families
from tests.support.seed import SEED, seed_on_failure

pytestmark = pytest.mark.anyio


async def test_numbers_are_signed_64_bit_integers_and_base64_may_have_line_breaks() -> None:
    async with alone() as (_, ask):
        lease = str(-(2**63))
        assert (await ask("lease/grant", ID=lease, TTL=2**31 - 1))["TTL"] == str(LEASE_SECONDS_MAX)
        await ask("kv/put", key=b("k"), value=encodebytes(b"v" * 100).decode(), lease=lease)
        (found,) = (await ask("kv/range", key=b("k"), revision=-1, limit=2**63 - 1))["kvs"]
        assert (found["value"], found["lease"]) == (b("v" * 100), lease)
        above = {"key": b("k"), "target": "MOD", "result": "GREATER", "mod_revision": -1}
        assert (await ask("kv/txn", compare=[above]))["succeeded"]
        for limit in (2**63, str(2**63), -(2**63) - 1, 10.0, "1e1", "", True):
            assert (await ask("kv/range", key=b("k"), limit=limit))["code"] == 3

        body = "".join(json.dumps({"ID": one}) for one in (lease, 0, 6))
        lines = (await ask.http.post("/v3/lease/keepalive", content=body)).text.splitlines()
        assert ["TTL" in json.loads(line)["result"] for line in lines] == [True, False, False]
        assert (await ask("lease/timetolive", ID=0))["TTL"] == "-1"


@pytest.mark.long
async def test_a_range_has_the_same_result_inside_a_transaction() -> None:
    rng, requests = Random(SEED), RandomRequests(SEED)
    async with alone() as (_, ask):
        await ask("kv/deleterange", **ALL)
        for _ in range(15):
            await ask("kv/put", **requests.put())
        now = (await ask("kv/put", key=b("a")))["header"]["revision"]
        reads = [requests.range() for _ in range(40)]
        for read in reads:
            read.update(rng.choice([{}, {}, {}, {"revision": now}, {"min_mod_revision": 9}]))
        inside = await ask("kv/txn", success=[{"request_range": read} for read in reads])
        with seed_on_failure(f"pytest {__file__}"):
            for read, response in zip(reads, inside["responses"], strict=True):
                outside = await ask("kv/range", **read)
                assert {**response["response_range"], "header": 0} == {**outside, "header": 0}, read


async def test_a_transaction_is_limited_by_what_it_returns() -> None:
    async with alone() as (_, ask):
        for key in "cab":
            now = (await ask("kv/put", key=b(key), value=b(bytes(600_000))))["header"]["revision"]
        for options, key in (
            ({}, "a"),
            ({"revision": now}, "a"),
            ({"sort_order": "ASCEND", "sort_target": "CREATE"}, "c"),
            ({"sort_order": "DESCEND", "sort_target": "MOD"}, "b"),
        ):
            result = await ask(
                "kv/txn", success=[{"request_range": {**ALL, **options, "limit": 1}}]
            )
            found = result["responses"][0]["response_range"]
            assert (found["kvs"][0]["key"], found["count"], found["more"]) == (b(key), "3", True)
        for options in ({}, {"revision": now}):
            refused = await ask("kv/txn", success=[{"request_range": {**ALL, **options}}])
            assert refused["message"] == refused["error"] == "etcdserver: request is too large"
            assert "1 MiB" in refused["details"][0]["value"]


async def test_a_refused_transaction_writes_nothing() -> None:
    async with alone() as (_, ask):
        old = (await ask("kv/put", key=b("k")))["header"]["revision"]
        await ask("kv/put", key=b("k"))
        put = {"request_put": {"key": b("new")}}
        for operation, code in (
            ({"request_range": {"key": b("k"), "revision": old}}, 11),
            ({"request_range": {"key": b("k"), "revision": 10**9}}, 11),
            ({"request_range": {"key": b("k"), "sort_order": "UP", "count_only": True}}, 3),
            ({"request_range": {"key": b("k")}, "request_put": {"key": b("k")}}, 3),
        ):
            assert (await ask("kv/txn", success=[put, operation]))["code"] == code
        assert "kvs" not in await ask("kv/range", key=b("new"))


async def test_requests_are_counted_under_the_operations_that_alerts_select() -> None:
    async with alone() as (_, ask):
        for path in ("kv/range", "kv/put", "kv/txn", "kv/deleterange", "maintenance/status"):
            await ask(path, key=b("k"))
        await ask.http.post("/v3beta/lease/keepalive", content="{}")
        await ask.http.post("/v1/transactions", content="{}")
        await ask.http.post("/v1/cas/k", content='{"old": null, "new": ""}')
        await ask.http.get("/v1/kv")
        counted = families((await ask.http.get("/metrics")).text)["huffleraft_http_requests"]
    counts = {sample.labels["operation"]: sample.value for sample in counted.samples}
    assert counts == {"get": 3, "set": 4, "delete": 1, "other": 1}
