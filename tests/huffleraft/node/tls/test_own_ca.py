"""Files from a user's own CA: chains, intermediates, encrypted keys and common names."""

import ssl
import time
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from itertools import permutations

import pytest
from cryptography.hazmat.primitives.serialization import PrivateFormat

from huffleraft import Client, SyncClient
from huffleraft.errors import ConfigurationInvalid
from huffleraft.node.tls.authority import KeyPair
from huffleraft.node.tls.client import client_context, client_contexts
from huffleraft.node.tls.credentials import Credentials
from huffleraft.node.tls.files import TlsFiles
from tests.huffleraft.node.tls import certificates
from tests.huffleraft.node.tls.certificates import authority_file, ca, with_encrypted_key
from tests.huffleraft.node.tls.test_credentials import put, tls

DAY = 86_400


def node_files(signer: KeyPair, *, trusted, sent=(), days=365) -> TlsFiles:
    """Return a node's files; the intermediates in *sent* follow its certificate."""
    files = certificates.node(signer=signer, ends=datetime.now(UTC) + timedelta(days=days))
    with files.certificate.open("ab") as file:
        file.write(authority_file(*sent).read_bytes())
    return tls(replace(files, authority=authority_file(*trusted)))


def connect(node: TlsFiles, client: TlsFiles, host: str = "localhost") -> None:
    """Do a handshake in memory.  Raises ssl.SSLError if either side refuses it."""
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = (
        client_context(client).wrap_bio(down, up, server_hostname=host),
        Credentials(node).contexts.server.wrap_bio(up, down, server_side=True),
    )
    for end in ends * 3:
        try:
            end.do_handshake()
        except ssl.SSLWantReadError:
            continue
    assert all(end.getpeercert() for end in ends)


@pytest.mark.long
@pytest.mark.parametrize("is_sent", [True, False])
@pytest.mark.parametrize("days", list(permutations((2, 100, 200))))
def test_the_first_expiry_in_the_chain_is_reported(days, is_sent, caplog):
    root = ca("root", days=days[0])
    issuing = ca("issuing", root, days=days[1])
    trusted, sent = ([root], [issuing]) if is_sent else ([issuing, root], [])
    credentials = Credentials(node_files(issuing, trusted=trusted, sent=sent, days=days[2]))

    credentials._warn_of_expiry(time.time())

    assert credentials.contexts.expires == pytest.approx(time.time() + 2 * DAY, abs=600)
    whose = ["this node's CA (commonName=root)", "this node's CA (commonName=issuing)", "this node"]
    assert caplog.messages == [f"the certificate of {whose[days.index(2)]} ends in 2.0 days"]


def test_cas_that_the_certificate_does_not_depend_on_raise_no_alarm():
    root = ca("root")
    bundle = [ca("previous", days=2), root, ca("root", days=-1)]

    expires = Credentials(node_files(root, trusted=bundle)).contexts.expires

    assert expires == pytest.approx(time.time() + 365 * DAY, abs=600)


def test_an_intermediate_alone_is_a_trust_anchor_but_its_sibling_is_not_trusted():
    root = ca("root")
    ours, sibling = ca("ours", root), ca("sibling", root)
    node = node_files(ours, trusted=[ours])

    connect(node, node_files(ours, trusted=[ours]))
    for stranger in (root, sibling):
        with pytest.raises(ssl.SSLCertVerificationError):
            connect(node, node_files(stranger, trusted=[ours], sent=[stranger, root]))


def test_an_expired_intermediate_is_not_a_trust_anchor():
    issuing = ca("issuing", ca("root"), days=-1)

    with pytest.raises(ConfigurationInvalid, match="has expired"):
        Credentials(node_files(issuing, trusted=[issuing]))


@pytest.mark.parametrize("hosts", [(), ("127.0.0.1",), ("other.example",)])
def test_the_common_name_is_not_a_host_name(hosts):
    node = tls(certificates.node("localhost", hosts=hosts))

    with pytest.raises(ssl.SSLCertVerificationError, match="mismatch"):
        connect(node, tls(certificates.client()))


@pytest.mark.parametrize("key_format", [PrivateFormat.PKCS8, PrivateFormat.TraditionalOpenSSL])
@pytest.mark.parametrize("is_one_file", [True, False])
def test_an_encrypted_key_is_refused_at_start(key_format, is_one_file):
    encrypted = with_encrypted_key(certificates.node(), key_format)
    files = tls(encrypted)
    if is_one_file:
        with encrypted.key.open("ab") as file:
            file.write(encrypted.certificate.read_bytes())
        files = TlsFiles(encrypted.authority, encrypted.key)

    for start in (
        lambda: Credentials(files),
        lambda: Client("127.0.0.1:1", tls=files),
        lambda: SyncClient("127.0.0.1:1", tls=files),
    ):
        with pytest.raises(ConfigurationInvalid, match=f"{encrypted.key.name} is encrypted"):
            start()


def test_an_encrypted_key_at_renewal_is_logged_and_the_old_key_stays(tmp_path, monkeypatch, caplog):
    monkeypatch.setattr("huffleraft.system.reloading.POLL_SECONDS", 0)
    files = put(certificates.node(), tmp_path)
    node, client = Credentials(files), client_contexts(files)
    before = node.contexts, client()

    put(with_encrypted_key(certificates.node()), tmp_path)
    node.reload()

    assert (node.contexts, client()) == before
    assert ["is encrypted" in message for message in caplog.messages] == [True, True]
