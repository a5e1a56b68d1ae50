"""On a secured cluster, etcd's clients log in with a name and a token, and get its rights."""

from __future__ import annotations

import json
import ssl
from collections.abc import AsyncIterator
from pathlib import Path

import anyio
import httpx2
import pytest

from huffleraft import MemoryDisk, RaftStore
from huffleraft.node.tls.files import TlsFiles
from tests.huffleraft.node.http.callers import Callers
from tests.huffleraft.node.http.etcd.scripts import ALL, Document, Recorder, b
from tests.huffleraft.node.tls import certificates
from tests.huffleraft.raftstore.stores import STABLE, TIMEOUT
from tests.support.ports import free_addresses

pytestmark = pytest.mark.anyio


@pytest.fixture
def callers(tmp_path: Path) -> Callers:
    return Callers(tmp_path)


@pytest.fixture
async def http(callers: Callers) -> AsyncIterator[httpx2.AsyncClient]:
    """An HTTP client for a single node with access control."""
    (address,) = free_addresses(1)
    async with (
        RaftStore.open(
            MemoryDisk(),
            node_id="n1",
            listen=address,
            bootstrap={"n1": address},
            create=True,
            settings=STABLE,
            access=callers.file,
        ) as node,
        httpx2.AsyncClient(base_url=f"http://{address}", trust_env=False, timeout=10) as client,
    ):
        with anyio.fail_after(TIMEOUT):
            await node.leader_known()
            await node.set("other", b"1")
            yield client


async def logged_in(http: httpx2.AsyncClient, callers: Callers, name: str) -> Recorder:
    """Log in as *name* for all later requests, as Patroni does."""
    token = (await Recorder(http)("auth/authenticate", name=name, password=callers.tokens[name]))[
        "token"
    ]
    http.headers["Authorization"] = token
    return Recorder(http)


def refused(response: Document) -> int:
    assert response["error"] == response["message"]
    code: int = response["code"]
    return code


@pytest.mark.long
async def test_an_unauthenticated_client_can_only_log_in_and_discover_the_cluster(
    http: httpx2.AsyncClient, callers: Callers
) -> None:
    ask = Recorder(http)
    assert (await http.request("GET", "/version", content=b"{}")).json()["etcdserver"] == "3.4.0"
    for path in ("kv/range", "kv/put", "watch", "maintenance/status", "lease/grant", "nothing"):
        assert refused(await ask(path, key=b("k"))) == 16
        assert ask.responses[-1][1] == 401
    (member,) = (await ask("cluster/member/list"))["members"]
    assert member["clientURLs"] == [str(http.base_url).rstrip("/")]

    for name, password in (("writer", "writer.x"), ("reader", callers.tokens["writer"]), ("", "")):
        failed = await ask("auth/authenticate", name=name, password=password)
        assert refused(failed) == 3
        assert "authentication failed" in failed["error"]
    large = await ask("auth/authenticate", name="writer", password="x" * 5_000)
    assert (ask.responses[-1][1], refused(large)) == (413, 3)

    ask = await logged_in(http, callers, "writer")
    assert "header" in await ask("kv/put", key=b("k"))
    ours = await http.get("/v1/kv/k")
    assert (ours.status_code, ours.json()["code"]) == (401, "unauthenticated")


async def test_a_caller_is_limited_by_its_role(http: httpx2.AsyncClient, callers: Callers) -> None:
    ask = await logged_in(http, callers, "reader")
    assert (await ask("kv/range", **ALL))["count"] == "1"
    for path in ("kv/put", "kv/deleterange", "kv/txn", "lease/grant", "lease/revoke"):
        assert refused(await ask(path, key=b("k"))) == 7
        assert ask.responses[-1][1] == 403


async def test_a_prefix_limits_every_key_in_a_request(
    http: httpx2.AsyncClient, callers: Callers
) -> None:
    ask = await logged_in(http, callers, "app")
    inside = {"key": b("app/"), "range_end": b("app0")}
    lease = (await ask("lease/grant", TTL=60))["ID"]
    assert "header" in await ask("kv/put", key=b("app/a"), lease=lease)
    assert (await ask("kv/range", **inside))["count"] == "1"
    assert (await ask("lease/timetolive", ID=lease, keys=True))["keys"] == [b("app/a")]

    outside = [{"key": b("other")}, ALL, {"key": b("app/"), "range_end": b("app1")}]
    for keys in outside:
        for path in ("kv/range", "kv/deleterange"):
            assert refused(await ask(path, **keys)) == 7
        assert refused(await ask("watch", create_request=keys)) == 7
        for steps in (
            {"compare": [{**keys, "version": 1}]},
            {"success": [{"request_range": keys}]},
            {"failure": [{"request_delete_range": keys}]},
            {"success": [{"request_txn": {"success": [{"request_range": keys}]}}]},
        ):
            assert refused(await ask("kv/txn", **steps)) == 7
    assert refused(await ask("kv/put", key=b("other"))) == 7
    assert refused(await ask("lease/leases")) == 7

    writer = await logged_in(http, callers, "writer")
    await writer("kv/put", key=b("other"), lease=lease)
    ask = await logged_in(http, callers, "app")
    assert refused(await ask("lease/revoke", ID=lease)) == 7
    assert refused(await ask("lease/timetolive", ID=lease, keys=True)) == 7


@pytest.mark.long
async def test_v3beta_has_the_same_rules(http: httpx2.AsyncClient, callers: Callers) -> None:
    ask = Recorder(http, "/v3beta")
    assert refused(await ask("kv/range", key=b("app/a"))) == 16
    assert refused(await ask("auth/authenticate", name="app", password="\ud800")) == 3
    login = await ask("auth/authenticate", name="app", password=callers.tokens["app"])
    http.headers["Authorization"] = login["token"]
    assert "header" in await ask("kv/put", key=b("app/a"))
    assert refused(await ask("kv/put", key=b("other"))) == 7
    body = "".join(json.dumps({"create_request": {"key": b(key)}}) for key in ("app/a", "other"))
    assert (await http.post("/v3beta/watch", content=body)).status_code == 403


@pytest.mark.long
async def test_a_client_with_a_certificate_gets_https_urls_in_the_member_list(
    callers: Callers,
) -> None:
    node, known = certificates.node("n1"), certificates.client("backup.example")
    context = ssl.create_default_context(cafile=known.authority)
    context.load_cert_chain(known.certificate, known.key)
    async with (
        RaftStore.open(
            MemoryDisk(),
            listen="127.0.0.1:0",
            create=True,
            settings=STABLE,
            tls=TlsFiles(node.authority, node.certificate, node.key),
            access=callers.file,
        ) as store,
        httpx2.AsyncClient(
            base_url=f"https://{store.address}", trust_env=False, verify=context
        ) as http,
    ):
        ask = Recorder(http)
        assert "header" in await ask("kv/put", key=b("k"))
        (member,) = (await ask("cluster/member/list"))["members"]
        assert member["clientURLs"] == [f"https://{store.address}"]
