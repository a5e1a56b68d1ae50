"""Streams, long polls and slow requests stop when their caller loses the right to them."""

import json
import time
from base64 import b64encode
from types import SimpleNamespace

import anyio
import pytest

from huffleraft.node.http.access_file import hash_token
from huffleraft.node.kv.transactions import Acquire, Grant, Transaction
from huffleraft.node.tls.client import client_context
from huffleraft.node.tls.files import TlsFiles
from tests.huffleraft.node.http.access.wire import Call, exchange, open_node
from tests.huffleraft.node.http.server import open_server
from tests.huffleraft.node.tls import certificates
from tests.huffleraft.node.tls.test_credentials import tls

pytestmark = pytest.mark.anyio

KEY, TOKEN = "shop/a/price", "shop.test"
BY_TOKEN = f'token-sha256 = "{hash_token(TOKEN.encode())}"'
STREAM = Call("GET", "/v1/watch?prefix=shop/a/")
POLL = Call("GET", "/v1/watch?prefix=shop/a/&timeout=25&after_index=1")
ETCD_STREAM = Call(
    "POST", "/v3/watch", b'{"create_request":{"key":"%s"}}' % b64encode(KEY.encode())
)
NEW = b64encode(b"new")


def rules(proof=BY_TOKEN, *, role="write", prefix="shop/"):
    return f'[callers.shop]\nrole = "{role}"\nprefix = "{prefix}"\n{proof}\n'


@pytest.fixture
def file(tmp_path):
    (tmp_path / "access.toml").write_text(rules())
    return tmp_path / "access.toml"


async def change(node, file, text):
    file.write_text(f"# Not empty.\n{text}")
    for _ in range(2):  # a text counts once it has been read twice
        await node.access.reload()


async def until_waiting(node, count):
    """Return once exactly *count* watches are open on *node*."""
    while len(node._opened.machine.watches or ()) != count:
        await anyio.lowlevel.checkpoint()


@pytest.mark.long
@pytest.mark.parametrize("call", [STREAM, POLL, ETCD_STREAM], ids=["stream", "poll", "etcd"])
@pytest.mark.parametrize(
    "text, status",
    [
        ("", 401),
        (rules(f'token-sha256 = "{"0" * 64}"'), 401),
        (rules(prefix="shop/b/"), 403),
        (rules(prefix="staff/"), 403),
    ],
    ids=["revoked", "replaced", "narrowed", "moved"],
)
async def test_a_quiet_watch_ends_with_the_reason(file, call, text, status):
    async with open_node(file) as node, exchange(node, call, TOKEN) as watch:
        await until_waiting(node, 1)

        await change(node, file, text)

        await watch.read_head()
        last = json.loads((await watch.read()).splitlines()[-1])
        error = last.get("error", last)
        assert error.get("status", error.get("http_code")) == status
        assert watch.status == (status if call is POLL else 200)
        await until_waiting(node, 0)


@pytest.mark.parametrize("call", [STREAM, POLL, ETCD_STREAM], ids=["stream", "poll", "etcd"])
async def test_a_watch_that_is_still_allowed_continues(file, call):
    async with open_node(file) as node, exchange(node, call, TOKEN) as watch:
        await until_waiting(node, 1)

        for text in (rules(prefix=""), rules(role="read", prefix="shop/a"), "not TOML"):
            await change(node, file, text)
        await node.set(KEY, b"new")

        assert await watch.read_head() == 200
        assert NEW in await watch.read(until=NEW)


@pytest.mark.long
@pytest.mark.parametrize("call", [STREAM, POLL, ETCD_STREAM], ids=["stream", "poll", "etcd"])
async def test_a_caller_with_a_certificate_gets_nothing_after_it_is_removed(file, call):
    file.write_text(rules('certificate = "alice"'))
    context = client_context(tls(certificates.client("alice")))
    async with (
        open_node(file, tls=tls(certificates.node())) as node,
        exchange(node, call, tls=context) as watch,
    ):
        await until_waiting(node, 1)

        await change(node, file, "")
        await node.set(KEY, b"new")

        await watch.read_head()
        body = await watch.read()
        assert NEW not in body
        assert b"no caller has the certificate" in body


@pytest.mark.parametrize("text", ["", rules(role="read"), rules(prefix="staff/")])
async def test_a_wait_for_a_lock_is_refused(file, text):
    async with open_node(file) as node:
        for lease in (1, 2):
            await node.transact(Transaction(then=(Grant(600, lease), Acquire(KEY, b"", lease))))
        call = Call("POST", f"/v1/locks/wait?key={KEY}&lease=2&timeout=25")
        async with exchange(node, call, TOKEN) as wait:
            while not node._opened.machine._waits.are_any:
                await anyio.lowlevel.checkpoint()

            await change(node, file, text)

            assert await wait.read_head() in (401, 403)


@pytest.mark.parametrize("text", ["", rules(role="read"), rules(prefix="staff/")])
async def test_a_write_whose_body_arrives_after_the_change_is_refused(file, text):
    call = Call("PUT", f"/v1/kv/{KEY}", b"new", expects_continue=True)
    async with open_node(file) as node, exchange(node, call, TOKEN) as put:
        assert (await put.next_event()).status_code == 100

        await change(node, file, text)
        await put.send_body()

        assert await put.read_head() in (401, 403)
        assert not await node.get(KEY)


async def test_a_watch_is_closed_when_its_certificate_expires(monkeypatch):
    context = client_context(tls(certificates.client()))
    async with (
        open_node(None, tls=tls(certificates.node())) as node,
        exchange(node, STREAM, tls=context) as watch,
    ):
        await watch.read_head()

        later = SimpleNamespace(monotonic=time.monotonic, time=lambda: time.time() + 2 * 86_400)
        monkeypatch.setattr("huffleraft.node.http.server.listener.time", later)

        with pytest.raises((anyio.EndOfStream, anyio.BrokenResourceError)):
            await watch.read()


@pytest.mark.parametrize(
    "token, challenge",
    [
        (None, b'Bearer realm="huffleraft"'),
        ("shop.wrong", b'Bearer realm="huffleraft", error="invalid_token"'),
    ],
)
async def test_the_challenge_names_an_error_only_for_a_bad_token(file, token, challenge):
    async with open_node(file) as node:
        for call in (STREAM, ETCD_STREAM):
            async with exchange(node, call, token) as refused:
                assert await refused.read_head() == 401
                assert refused.headers[b"www-authenticate"] == challenge


async def test_a_401_for_a_missing_certificate_has_a_challenge():
    context = client_context(TlsFiles(certificates.node().authority))
    async with (
        open_node(None, tls=tls(certificates.node())) as node,
        exchange(node, STREAM, tls=context) as refused,
    ):
        assert await refused.read_head() == 401
        assert refused.headers[b"www-authenticate"] == b'Bearer realm="huffleraft"'


async def test_no_watch_starts_on_a_connection_that_was_accepted_before_the_ca_changed():
    async with open_server() as server, await server.connect() as stream:
        while not server.listener._unidentified:
            await anyio.lowlevel.checkpoint()
        server.listener.close_after_responses()

        await stream.send(b"GET /v1/watch HTTP/1.1\r\nHost: localhost\r\n\r\n")

        with pytest.raises(anyio.EndOfStream):
            await stream.receive()
