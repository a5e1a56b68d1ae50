"""The page at `/` needs no credentials, and a browser fills it with a real node's status."""

import re
import ssl
from collections.abc import AsyncIterator
from pathlib import Path

import httpx2
import pytest
from anyio import to_thread

from huffleraft import RaftStore
from huffleraft.node.http.access_file import Role, create_token
from huffleraft.node.tls.files import TlsFiles
from tests.huffleraft.node.http.router_client import Node
from tests.huffleraft.node.tls import certificates
from tests.support.browser import browse

pytestmark = pytest.mark.anyio


@pytest.fixture
async def store(tmp_path: Path) -> AsyncIterator[RaftStore]:
    async with RaftStore.open(
        tmp_path / "n1", node_id="n1", listen="127.0.0.1:0", create=True
    ) as opened:
        await opened.leader_known()
        yield opened


async def render(store: RaftStore, folder: Path) -> str:
    """Return the markup of *store*'s page after its script has run for three seconds."""
    arguments = ("--virtual-time-budget=3000", "--dump-dom", f"http://{store.address}/")
    run = await to_thread.run_sync(lambda: browse(folder, *arguments))
    assert "Content Security Policy" not in run.stderr, run.stderr
    return run.stdout


@pytest.mark.parametrize("path, size", [("/", 20_000), ("/v1/openapi.html", 100_000)])
async def test_a_page_is_small_and_may_load_and_run_nothing_else(path: str, size: int) -> None:
    response = await Node().ask("GET", path)

    assert (response.status, response.headers["Content-Type"]) == (200, "text/html; charset=utf-8")
    assert len(response.body) < size
    policy = dict(
        part.split(" ", 1) for part in response.headers["Content-Security-Policy"].split("; ")
    )
    assert policy["default-src"] == "'none'"
    assert policy["connect-src"] == "'self'"
    assert "unsafe" not in str(policy)
    assert not re.findall(rb"(?:src|href)=.?(?!data:)\w", response.body)


@pytest.mark.full
async def test_a_browser_shows_the_leader_and_the_nodes_status(
    store: RaftStore, tmp_path: Path
) -> None:
    await store.set("a", b"1")

    page = await render(store, tmp_path)

    assert "<h1>n1 is the leader in term " in page
    assert "knows of no problems" in page
    assert f"this node, {store.address}" in page


@pytest.mark.full
async def test_if_a_token_is_needed_the_page_asks_for_one_and_reveals_nothing(
    tmp_path: Path,
) -> None:
    access = tmp_path / "access.toml"
    create_token(access, "page", Role.READ, "")
    async with RaftStore.open(
        tmp_path / "n1", node_id="n1", access=access, listen="127.0.0.1:0", create=True
    ) as store:
        page = await render(store, tmp_path)

    assert '<main hidden="">' in page
    assert '<form id="entry">' in page
    assert "send a token" in page
    assert "n1" not in page


@pytest.mark.long
async def test_with_tls_the_page_needs_no_certificate_and_is_not_sent_unencrypted(
    tmp_path: Path,
) -> None:
    files = certificates.node("n1")
    tls = TlsFiles(files.authority, files.certificate, files.key)
    trusting = ssl.create_default_context(cafile=files.authority)
    async with (
        RaftStore.open(tmp_path / "n1", tls=tls, listen="127.0.0.1:0", create=True) as store,
        httpx2.AsyncClient(verify=trusting) as client,
    ):
        encrypted = f"https://{store.address}"
        assert (await client.get(f"{encrypted}/")).status_code == 200
        assert (await client.get(f"{encrypted}/v1/openapi.html")).status_code == 200
        status = await client.get(f"{encrypted}/v1/status")
        assert (status.status_code, status.json()["accepts_tokens"]) == (401, False)
        refused = await client.get(f"http://{store.address}/")

    assert (refused.status_code, refused.json()["code"]) == (403, "tls-required")
