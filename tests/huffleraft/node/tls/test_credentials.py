"""New certificates are taken while a node runs, and bad ones are not."""

from __future__ import annotations

import logging
import shutil
import time
from collections.abc import Callable
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import cast

import anyio
import pytest
from anyio.abc import ByteStream

from huffleraft import Client, OperationFailed, RaftStore
from huffleraft.client import Patience
from huffleraft.errors import ConfigurationInvalid
from huffleraft.node.settings import NodeSettings
from huffleraft.node.tls.credentials import Credentials
from huffleraft.node.tls.files import TlsFiles
from huffleraft.node.tls.peers import is_outdated
from huffleraft.node.tls.stream import TlsStream
from tests.huffleraft.node.tls import certificates
from tests.huffleraft.node.tls.certificates import Files

SWIFT = NodeSettings(heartbeat=0.1, election_min=0.6, election_max=1.2, redial_max=0.2)


def put(files: Files, folder: Path) -> TlsFiles:
    """The same paths hold *files* from now on."""
    folder.mkdir(exist_ok=True)
    for name in ("authority", "certificate", "key"):
        shutil.copy(getattr(files, name), folder / name)
    return TlsFiles(folder / "authority", folder / "certificate", folder / "key")


@pytest.mark.long
@pytest.mark.parametrize(
    "made, why",
    [
        (certificates.expired, "certificate has expired"),
        (certificates.not_yet_valid, "not yet valid"),
        (certificates.of_another_authority, "cannot be used with"),
        (certificates.self_signed, "cannot be used with"),
        (certificates.for_servers_alone, "purpose"),
        (certificates.without_uri, "is not a node certificate"),
        (certificates.client, "purpose"),
    ],
)
def test_a_node_does_not_begin_with_a_certificate_that_others_refuse(
    made: Callable[[], Files], why: str, tmp_path: Path
) -> None:
    with pytest.raises(ConfigurationInvalid, match=why):
        Credentials(put(made(), tmp_path))


@pytest.mark.long
def test_a_new_certificate_is_taken_and_a_bad_one_is_not(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    credentials = Credentials(put(certificates.node("n1"), tmp_path))
    first = credentials.contexts
    assert not credentials.reload()
    assert credentials.contexts is first

    for bad in (certificates.expired("n1"), certificates.node("n2")):
        put(bad, tmp_path)
        assert not credentials.reload()
        assert not credentials.reload()
    assert credentials.contexts is first
    assert len(caplog.messages) == 2  # each is told once

    put(certificates.node("n1"), tmp_path)
    assert not credentials.reload()  # the authority is the same
    assert credentials.contexts is not first

    both = certificates.authority_file(certificates.authority(), certificates.another_authority())
    put(replace(certificates.node("n1"), authority=both), tmp_path)
    assert credentials.reload()


def test_a_caller_who_was_let_in_before_a_change_is_known(tmp_path: Path) -> None:
    credentials = Credentials(put(certificates.node("n1"), tmp_path))
    nothing = cast("ByteStream", None)  # it says nothing here
    stream = TlsStream(nothing, credentials.contexts.server, None)
    assert not is_outdated(stream, credentials)
    put(certificates.node("n1"), tmp_path)
    credentials.reload()
    assert is_outdated(stream, credentials)


@pytest.mark.long
@pytest.mark.anyio
async def test_a_certificate_that_is_not_valid_yet_is_taken_once_it_is(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As a new one is where the clock of its authority is ahead; a new authority is told."""
    monkeypatch.setattr("huffleraft.node.tls.credentials.POLL_SECONDS", 0.05)
    credentials, taken = Credentials(put(certificates.node("n1"), tmp_path)), anyio.Event()
    both = certificates.authority_file(certificates.authority(), certificates.another_authority())
    begins = (datetime.now(UTC) + timedelta(seconds=2)).replace(microsecond=0)
    put(replace(certificates.node("n1", begins=begins), authority=both), tmp_path)
    with anyio.fail_after(10):
        async with anyio.create_task_group() as tasks:
            tasks.start_soon(credentials.run, [taken.set])
            await taken.wait()
            tasks.cancel_scope.cancel()
    assert datetime.now(UTC) >= begins
    assert len([message for message in caplog.messages if "cannot load the new" in message]) == 1


def test_a_file_that_is_gone_is_told_once(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    credentials = Credentials(put(certificates.node("n1"), tmp_path))
    (tmp_path / "key").unlink()
    for _ in range(3):
        assert not credentials.reload()
    assert len(caplog.messages) == 1


def test_an_end_that_comes_near_is_logged_at_thirty_seven_and_one_day(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    credentials = Credentials(put(certificates.node("n1"), tmp_path))
    end = credentials.contexts.expires
    with caplog.at_level(logging.WARNING):
        for days in (40, 29.5, 29, 8, 6.5, 6, 0.9, 0.1):
            credentials._warn_of_expiry(end - 86_400 * days)
    assert [message.split()[-2] for message in caplog.messages] == ["29.5", "6.5", "0.9"]
    assert time.time() < end


@pytest.mark.full
@pytest.mark.anyio
async def test_a_cluster_goes_from_one_authority_to_the_next_while_clients_write(
    tmp_path: Path, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Follow the three steps in the manual. Each node finishes a step before the next begins."""
    monkeypatch.setattr("huffleraft.node.tls.credentials.POLL_SECONDS", 0.05)
    caplog.set_level(logging.INFO, "huffleraft.tls")
    old, new = certificates.authority(), certificates.another_authority()
    both, last = certificates.authority_file(old, new), certificates.authority_file(new)
    ids = ("n1", "n2")
    clients = [certificates.client(signer=signer) for signer in (old, old, new)]
    with anyio.fail_after(60):
        async with RaftStore.open(
            tmp_path / "data1", tls=put(certificates.node("n1"), tmp_path / "n1"),
            settings=SWIFT, listen="127.0.0.1:0", create=True,
        ) as first, RaftStore.open(
            tmp_path / "data2", tls=put(certificates.node("n2"), tmp_path / "n2"),
            join=first.address, settings=SWIFT, listen="127.0.0.1:0",
        ) as second:  # fmt: skip
            await second.joined()
            rounds = ((old, both), (new, both), (new, last))
            for alice, (signer, authority) in zip(clients, rounds, strict=True):
                files = tls(replace(alice, authority=both))
                async with Client(first.address, tls=files) as client:
                    for node_id in ids:
                        made = certificates.node(node_id, signer=signer)
                        put(replace(made, authority=authority), tmp_path / node_id)
                        await write_until_reloaded(client, node_id, caplog)
            withdrawn = tls(replace(certificates.client(), authority=both))
            once = Patience(total=5.0, retries=False)
            async with Client(first.address, patience=once, tls=withdrawn) as client:
                with pytest.raises(OperationFailed, match="certificate"):
                    await client.get("k")


async def write_until_reloaded(
    client: Client, node_id: str, caplog: pytest.LogCaptureFixture
) -> None:
    """Keep writing until the node has loaded its new files, and then write once more."""
    caplog.clear()
    while f"loaded a new certificate for node {node_id} " not in caplog.text:
        await client.set("k", b"during")
    await client.set("k", b"after")


def tls(files: Files) -> TlsFiles:
    return TlsFiles(files.authority, files.certificate, files.key)
