"""Certificates of every kind, good and bad, as files; their authority is made once a session.

    good = certificates.node("n1")
    context.load_cert_chain(good.certificate, good.key)
    context.load_verify_locations(good.authority)

`authority` is always the one that the cluster trusts, also where another one has signed.
"""

from __future__ import annotations

import atexit
import shutil
import tempfile
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from functools import cache
from itertools import count
from pathlib import Path
from typing import Any

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    PrivateFormat,
    load_pem_private_key,
)

from huffleraft.node.tls.authority import CLIENT, SERVER, KeyPair, certify, new_authority

CLUSTER = "test"
HOSTS = ("localhost", "127.0.0.1", "::1")

_DAY = timedelta(days=1)
_numbers = count()


@dataclass(frozen=True, slots=True)
class Files:
    """Where a certificate is, its key, and the authority whom the cluster trusts."""

    certificate: Path
    key: Path
    authority: Path


def node(node_id: str = "n1", **other: Any) -> Files:
    """A good one of a node; *other* arguments are those of `certify`, and `cluster`."""
    return _made("node", node_id, **{"hosts": HOSTS, **other})


def client(name: str = "alice", **other: Any) -> Files:
    """A good one of a client."""
    return _made("client", name, **{"usages": (CLIENT,), **other})


def expired(node_id: str = "n1") -> Files:
    now = datetime.now(UTC)
    return node(node_id, begins=now - 2 * _DAY, ends=now - _DAY)


def not_yet_valid(node_id: str = "n1") -> Files:
    now = datetime.now(UTC)
    return node(node_id, begins=now + _DAY, ends=now + 2 * _DAY)


def of_another_authority(node_id: str = "n1") -> Files:
    """Signed by an authority for a cluster of the same name, whom nobody here trusts."""
    return node(node_id, signer=another_authority())


def of_another_cluster(node_id: str = "n1") -> Files:
    """Signed by the cluster's authority, with the name of another cluster."""
    return node(node_id, cluster="other")


def for_another_host(node_id: str = "n1") -> Files:
    return node(node_id, hosts=("elsewhere.example", "192.0.2.1"))


def self_signed(node_id: str = "n1") -> Files:
    return node(node_id, signer=None)


def without_uri(node_id: str = "n1") -> Files:
    """Good for its host, as of any web server, and silent about the node."""
    return node(node_id, uri=None)


def for_servers_alone(node_id: str = "n1") -> Files:
    """It may be shown to who calls, and not when calling."""
    return node(node_id, usages=(SERVER,))


def with_rsa(node_id: str = "n1") -> Files:
    """Good, with a key of another kind."""
    return node(node_id, key=_rsa_key())


def with_encrypted_key(files: Files, key_format: PrivateFormat = PrivateFormat.PKCS8) -> Files:
    """Return *files* with a passphrase on the key."""
    key = load_pem_private_key(files.key.read_bytes(), None)
    file = _folder() / f"encrypted-{next(_numbers)}.key"
    file.write_bytes(key.private_bytes(Encoding.PEM, key_format, BestAvailableEncryption(b"test")))
    return replace(files, key=file)


def ca(name: str, signer: KeyPair | None = None, *, days: float = 1_000) -> KeyPair:
    """Return a CA that may sign other CAs: an intermediate, or a root without a *signer*."""
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name.from_rfc4514_string(f"CN={name}")
    issuer, issuer_key = (signer.certificate.subject, signer.key) if signer else (subject, key)
    now = datetime.now(UTC)
    builder = x509.CertificateBuilder(
        issuer, subject, key.public_key(), next(_numbers) + 1, now - 10 * _DAY, now + days * _DAY
    ).add_extension(x509.BasicConstraints(ca=True, path_length=None), critical=True)
    return KeyPair(builder.sign(issuer_key, hashes.SHA256()), key)


@cache
def authority() -> KeyPair:
    """Whom the cluster trusts."""
    return new_authority(CLUSTER)


@cache
def another_authority() -> KeyPair:
    """Whom it does not."""
    return new_authority(CLUSTER)


def authority_file(*authorities: KeyPair) -> Path:
    """The certificates of *authorities* in one file, for who trusts several."""
    file = _folder() / f"authorities-{next(_numbers)}.crt"
    certificates = (one.certificate.public_bytes(Encoding.PEM) for one in authorities)
    file.write_bytes(b"".join(certificates))
    return file


@cache
def _folder() -> Path:
    """Removed when the process ends."""
    folder = tempfile.mkdtemp(prefix="huffleraft-certificates-")
    atexit.register(shutil.rmtree, folder, ignore_errors=True)
    return Path(folder)


@cache
def _trusted() -> Path:
    return authority_file(authority())


@cache
def _rsa_key() -> rsa.RSAPrivateKey:
    return rsa.generate_private_key(public_exponent=65537, key_size=2048)


def _made(kind: str, name: str, *, cluster: str = CLUSTER, **other: Any) -> Files:
    arguments = {
        "signer": authority(),
        "uri": f"huffleraft://{cluster}/{kind}/{name}",
        "ends": datetime.now(UTC) + _DAY,
        **other,
    }
    file = f"{name}-{next(_numbers)}"
    certify(subject=name, **arguments).write(_folder(), file)
    return Files(_folder() / f"{file}.crt", _folder() / f"{file}.key", _trusted())
