"""With `?leader=forward` or the `forward` setting, a follower forwards requests to the leader."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path

import httpx2
import pytest

from huffleraft import RaftStore
from huffleraft.node.http.access_file import Role, create_token
from tests.huffleraft.raftstore.stores import STABLE, Stores, stores

pytestmark = pytest.mark.anyio

FORWARDING = replace(STABLE, forward=True)


@asynccontextmanager
async def http_of(store: RaftStore) -> AsyncIterator[httpx2.AsyncClient]:
    """Open an HTTP client for *store*'s port that follows no redirects."""
    async with httpx2.AsyncClient(
        base_url=f"http://{store.advertised}/v1/", trust_env=False, timeout=10
    ) as http:
        yield http


@pytest.mark.long
async def test_a_follower_forwards_every_key_route_and_responds_under_its_own_id(
    tmp_path: Path,
) -> None:
    async with (
        stores(tmp_path, settings=STABLE) as cluster,
        http_of((await cluster.followers())[0]) as http,
    ):
        follower = (await cluster.followers())[0]
        for method, path in (("PUT", "kv/a"), ("DELETE", "kv/a"), ("POST", "sessions")):
            assert (await http.request(method, path)).status_code == 307, method

        put = await http.put("kv/a?leader=forward", content=b"1")
        assert put.status_code == 200, put.text
        assert (put.status_code, put.json()["version"]) == (200, 1)
        assert put.headers["Huffleraft-Node"] == follower.node_id
        assert int(put.headers["Huffleraft-Index"]) == put.json()["index"]
        assert int(put.headers["Huffleraft-Term"]) == (await cluster.leader()).server.current_term

        got = await http.get("kv/a?leader=forward")
        assert (got.status_code, got.content) == (200, b"1")
        swapped = await http.post(
            "cas/a?leader=forward", content=json.dumps({"old": "MQ==", "new": "Mg=="})
        )
        assert (swapped.status_code, swapped.json()["version"]) == (200, 2)
        page = await http.get("kv?leader=forward&values=true")
        assert [(one["key"], one["value"]) for one in page.json()["keys"]] == [("a", "Mg==")]
        assert (await http.delete("kv/a?leader=forward")).status_code == 204
        missing = await http.get("kv/a?leader=forward")
        assert (missing.status_code, missing.json()["code"]) == (404, "key-not-found")


@pytest.mark.long
async def test_a_forwarded_write_under_a_session_runs_once(tmp_path: Path) -> None:
    async with (
        stores(tmp_path, settings=STABLE) as cluster,
        http_of((await cluster.followers())[0]) as http,
    ):
        begun = await http.post("sessions?leader=forward")
        assert begun.status_code == 201
        stamp = {"Huffleraft-Session": str(begun.json()["session"]), "Huffleraft-Sequence": "1"}
        first = await http.put("kv/a?leader=forward", content=b"1", headers=stamp)
        again = await http.put("kv/a?leader=forward", content=b"1", headers=stamp)
        assert again.json() == first.json()
        assert again.headers["Huffleraft-Replayed"] == "true"


@pytest.mark.long
async def test_the_leader_serves_a_request_that_asks_for_forwarding(tmp_path: Path) -> None:
    async with (
        stores(tmp_path, settings=STABLE) as cluster,
        http_of(await cluster.leader()) as http,
    ):
        assert (await http.put("kv/a?leader=forward", content=b"1")).status_code == 200


@pytest.mark.long
async def test_a_node_without_peers_reports_whether_a_forwarded_write_can_have_taken_effect(
    tmp_path: Path,
) -> None:
    async with stores(tmp_path) as cluster, http_of((await cluster.followers())[0]) as http:
        await close_others(cluster, (await cluster.followers())[0].node_id)
        refused = await http.put("kv/a?leader=forward&timeout=0.2", content=b"1")
        assert refused.status_code in {503, 504}
        problem = refused.json()
        assert problem["definite"] is (refused.status_code == 503)
        assert problem["code"] in {"no-leader", "overloaded", "outcome-unknown"}


@pytest.mark.long
async def test_a_node_set_to_forward_redirects_only_on_request(tmp_path: Path) -> None:
    swap = json.dumps({"old": "MQ==", "new": "Mg=="}).encode()
    requests = [
        ("PUT", "kv/a", b"1", 200),
        ("GET", "kv/a", b"", 200),
        ("GET", "kv/a?consistency=stale", b"", 200),
        ("POST", "cas/a", swap, 200),
        ("DELETE", "kv/a", b"", 204),
        ("POST", "sessions", b"", 201),
        ("DELETE", "members/n9", b"", 404),
        ("POST", "members", b'{"remove": ["n9"]}', 404),
        ("POST", "leader/transfer", b"", 200),
    ]
    async with (
        stores(tmp_path, settings=FORWARDING) as cluster,
        http_of((await cluster.followers())[0]) as http,
    ):
        for method, path, body, _ in requests:
            if method != "GET":
                response = await http.request(method, f"{path}?leader=redirect", content=body)
                assert response.status_code == 307, (method, path)
        for method, path, body, status in requests:
            response = await http.request(method, path, content=body)
            assert response.status_code == status, (method, path, response.text)


@pytest.mark.long
async def test_a_node_set_to_forward_accepts_a_body_with_expect_continue(tmp_path: Path) -> None:
    """The body is chunked, as from a pipe, so the client could not resend it to the leader."""

    async def piped() -> AsyncIterator[bytes]:
        yield b"1"

    async with (
        stores(tmp_path, settings=FORWARDING) as cluster,
        http_of((await cluster.followers())[0]) as http,
    ):
        expect = {"Expect": "100-continue"}
        assert (await http.put("kv/a", content=piped(), headers=expect)).status_code == 200
        response = await http.put("kv/a?leader=redirect", content=piped(), headers=expect)
        assert response.status_code == 307


@pytest.mark.long
async def test_permissions_are_checked_by_the_node_that_receives_the_request(
    tmp_path: Path,
) -> None:
    access = tmp_path / "access.toml"
    token = create_token(access, "shop", Role.WRITE, "shop/")
    async with stores(tmp_path, settings=FORWARDING) as cluster:
        follower = (await cluster.followers())[0].node_id
        await cluster.close(follower)
        cluster.access = access  # the leader has no access control
        store = await cluster.open(follower)
        await store.leader_known()
        async with http_of(store) as http:
            assert (await http.put("kv/shop/a", content=b"1")).status_code == 401
            http.headers["Authorization"] = f"Bearer {token}"
            assert (await http.put("kv/staff/a", content=b"1")).status_code == 403
            assert (await http.put("kv/shop/a", content=b"1")).status_code == 200


async def close_others(cluster: Stores, node_id: str) -> None:
    """Close all nodes but one."""
    for other in [one for one in cluster.running if one != node_id]:
        await cluster.close(other)
