"""What each certificate, good or bad, is worth to who shows it to a node: a peer, or a client."""

from __future__ import annotations

import ssl
from collections.abc import AsyncIterator
from pathlib import Path

import anyio
import pytest
from anyio.lowlevel import checkpoint

from huffleraft import Client, OperationFailed, RaftStore, SyncClient
from huffleraft.client import Patience
from huffleraft.node.runtime.peers.dialling import LOST, read_opening
from huffleraft.node.runtime.peers.handshake import (
    INQUIRY_BOOT,
    VERSIONS,
    Hello,
    Refusal,
    decode_answer,
    opening,
)
from huffleraft.node.tls.files import TlsFiles
from huffleraft.node.tls.stream import HANDSHAKE, TlsStream
from tests.huffleraft.node.tls import certificates
from tests.huffleraft.node.tls.certificates import Files

pytestmark = pytest.mark.anyio

ONCE = Patience(total=30.0, retries=False)


@pytest.fixture(autouse=True)
def patient_handshakes(monkeypatch: pytest.MonkeyPatch) -> None:
    """Without retries, a handshake that a busy machine delays would fail as `unreachable`."""
    for module in ("async_transport", "sync_transport"):
        monkeypatch.setattr(f"huffleraft.client.{module}.CONNECT_SECONDS", ONCE.total)


def tls(files: Files, **other: bool) -> TlsFiles:
    return TlsFiles(files.authority, files.certificate, files.key, **other)


@pytest.fixture
async def store(tmp_path: Path) -> AsyncIterator[RaftStore]:
    async with RaftStore.open(
        tmp_path / "n1", tls=tls(certificates.node("n1")), listen="127.0.0.1:0", create=True
    ) as opened:
        assert opened.node_id == "n1"  # by its certificate
        await opened.leader_known()
        yield opened


async def answer_to_peer(store: RaftStore, files: Files | None) -> str:
    """What n2 is told, which shows the certificate in *files*."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    context.load_verify_locations(certificates.node().authority)
    if files is not None:
        context.load_cert_chain(files.certificate, files.key)
    host, _, port = store.address.rpartition(":")
    async with await anyio.connect_tcp(host, int(port)) as plain:
        try:
            stream = await TlsStream.connect(plain, context, "n1")
            cluster_id = (await store.members()).cluster_id
            await stream.send(opening(Hello(VERSIONS, cluster_id, "n2", INQUIRY_BOOT)))
            said = decode_answer((await read_opening(stream))[0])
        except LOST:
            return "refused by TLS"
    return said.why if isinstance(said, Refusal) else "welcome"


@pytest.mark.long
@pytest.mark.parametrize(
    "made, told",
    [
        (lambda: certificates.node("n2"), "welcome"),
        (lambda: certificates.with_rsa("n2"), "welcome"),
        (lambda: certificates.for_another_host("n2"), "welcome"),  # peers move
        (lambda: certificates.node("n3"), "its certificate identifies n3, not n2"),
        (lambda: certificates.client("n2"), "identifies client n2 of test, not a node"),
        (lambda: certificates.of_another_cluster("n2"), "identifies node n2 of other, not a node"),
        (lambda: certificates.without_uri("n2"), "it did not present a node certificate"),
        (lambda: None, "it did not present a node certificate"),
        (lambda: certificates.expired("n2"), "refused by TLS"),
        (lambda: certificates.not_yet_valid("n2"), "refused by TLS"),
        (lambda: certificates.of_another_authority("n2"), "refused by TLS"),
        (lambda: certificates.self_signed("n2"), "refused by TLS"),
        (lambda: certificates.for_servers_alone("n2"), "refused by TLS"),
    ],
    ids=[
        "good", "RSA", "another host", "another node's", "a client's", "another cluster's",
        "no name", "none", "expired", "not yet valid", "another authority's", "self-signed",
        "for servers alone",
    ],
)  # fmt: skip
async def test_a_peer_is_the_node_that_its_certificate_names(
    store: RaftStore, made, told: str
) -> None:
    assert told in await answer_to_peer(store, made())


@pytest.mark.long
@pytest.mark.parametrize(
    "made, code",
    [
        (lambda: certificates.client("alice"), None),
        (lambda: certificates.node("n2"), None),
        (lambda: certificates.without_uri("n2"), "unauthenticated"),
        (lambda: certificates.expired("n2"), "certificate-refused"),
        (lambda: certificates.not_yet_valid("n2"), "certificate-refused"),
        (lambda: certificates.of_another_authority("n2"), "certificate-refused"),
        (lambda: certificates.self_signed("n2"), "certificate-refused"),
        (lambda: certificates.for_servers_alone("n2"), "certificate-refused"),
    ],
    ids=[
        "a client's", "a node's", "no name", "expired", "not yet valid", "another authority's",
        "self-signed", "for servers alone",
    ],
)  # fmt: skip
async def test_a_client_is_served_by_its_certificate_and_refused_for_certain(
    store: RaftStore, made, code: str | None
) -> None:
    files = tls(made())

    async def by_task() -> None:
        async with Client(store.address, patience=ONCE, tls=files) as client:
            await client.set("k", b"v")

    def by_thread() -> None:
        with SyncClient(store.address, patience=ONCE, tls=files) as client:
            client.set("k", b"v")

    for write in (by_task, lambda: anyio.to_thread.run_sync(by_thread)):
        if code is None:
            await write()
            continue
        with pytest.raises(OperationFailed) as failed:
            await write()
        assert (failed.value.code, failed.value.definite) == (code, True)
    assert (await store.status())["last_applied"] >= (2 if code is None else 0)


async def test_a_long_write_is_refused_for_certain_too(store: RaftStore) -> None:
    """The node hangs up while the value is still on its way."""
    once = Patience(total=5.0, retries=False, sessions=False)

    def write() -> None:
        with SyncClient(
            store.address, patience=once, tls=tls(certificates.expired("n2"))
        ) as client:
            client.set("k", bytes(1 << 20))

    with pytest.raises(OperationFailed) as failed:
        await anyio.to_thread.run_sync(write)
    assert (failed.value.code, failed.value.definite) == ("certificate-refused", True)


async def test_who_shows_nothing_is_told_what_is_missing(store: RaftStore) -> None:
    trusting = TlsFiles(certificates.node().authority)
    for files, code in ((trusting, "unauthenticated"), (None, "tls-required")):
        async with Client(store.address, patience=ONCE, tls=files) as client:
            with pytest.raises(OperationFailed) as failed:
                await client.get("k")
            assert (failed.value.code, failed.value.definite) == (code, True)


async def test_a_node_that_is_not_the_host_it_should_be_is_sent_nothing(tmp_path: Path) -> None:
    elsewhere = tls(certificates.for_another_host("n1"))
    alice = tls(certificates.client())
    async with (
        RaftStore.open(tmp_path / "n1", tls=elsewhere, listen="127.0.0.1:0", create=True) as store,
        Client(store.address, patience=ONCE, tls=alice) as client,
    ):
        with pytest.raises(OperationFailed) as failed:
            await client.get("k")
    assert (failed.value.code, failed.value.definite) == ("unreachable", True)


@pytest.mark.long
async def test_failed_handshakes_are_counted_and_each_reason_is_logged_once(
    store: RaftStore, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("INFO", "huffleraft.tls")
    distrusting = TlsFiles(certificates.authority_file(certificates.another_authority()))

    def ask(files: TlsFiles) -> None:
        with (
            SyncClient(store.address, patience=ONCE, tls=files) as client,
            pytest.raises(OperationFailed),
        ):
            client.get("k")

    for files in (tls(certificates.expired("n2")), tls(certificates.self_signed()), distrusting):
        for _ in range(2):
            await anyio.to_thread.run_sync(ask, files)
    host, _, port = store.address.rpartition(":")
    async with await anyio.connect_tcp(host, int(port)) as silent:
        await silent.send(HANDSHAKE)

    with anyio.fail_after(20):
        while store.local_api.facts().failed_handshakes < 7:
            await checkpoint()
    told = [message for message in caplog.messages if "TLS handshake with 127.0.0.1" in message]
    reasons = ("certificate has expired", "self-signed certificate", "UNKNOWN_CA", "disconnected")
    assert len(told) == len(reasons)
    for record in caplog.records:
        assert record.levelname == ("INFO" if "disconnected" in record.message else "WARNING")
    assert all(reason in message for reason, message in zip(reasons, told, strict=True))
