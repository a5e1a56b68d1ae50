"""A minimal certificate authority (CA) that issues certificates for a cluster's nodes and clients.

Each certificate carries its identity as a URI: `huffleraft://CLUSTER/node/ID` or
`huffleraft://CLUSTER/client/NAME`. The CA's own URI is `huffleraft://CLUSTER`. This module requires
the `cryptography` package, which the `tls` extra installs.
"""

from __future__ import annotations

import os
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial
from ipaddress import ip_address
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, TypeAlias
from urllib.parse import quote

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
    load_pem_private_key,
)
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from huffleraft.errors.base import PlainError
from huffleraft.node.tls.identity import SCHEME, Kind
from huffleraft.system.file_sync import sync, sync_file
from huffleraft.system.paths import exists

SERVER: Final = ExtendedKeyUsageOID.SERVER_AUTH
CLIENT: Final = ExtendedKeyUsageOID.CLIENT_AUTH

_AUTHORITY_DAYS: Final = 3650
_CLOCKS_DIFFER: Final = timedelta(hours=1)

PrivateKey: TypeAlias = ec.EllipticCurvePrivateKey | rsa.RSAPrivateKey


class AuthorityError(PlainError):
    """A CA or a certificate could not be read or created. No files were written."""

    code = "authority-error"


@dataclass(frozen=True, slots=True)
class KeyPair:
    """A certificate and its private key."""

    certificate: x509.Certificate
    key: PrivateKey

    def write(self, directory: Path, name: str) -> None:
        """Write NAME.crt and NAME.key to *directory*. Only the file's owner can read the key.

        Both files are written in full to a temporary directory before either is moved into place.
        Raises AuthorityError on failure.
        """
        key = self.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        certificate = self.certificate.public_bytes(Encoding.PEM)
        files = ((f"{name}.key", key, 0o600), (f"{name}.crt", certificate, 0o644))
        try:
            directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            with TemporaryDirectory(prefix=".new-", dir=directory) as staging:
                for file, content, mode in files:
                    opener = partial(os.open, mode=mode)
                    with open(f"{staging}/{file}", "xb", opener=opener) as staged:
                        staged.write(content)
                        staged.flush()
                        sync_file(staged.fileno())
                for file, *_ in files:
                    Path(staging, file).replace(directory / file)
            sync(directory)
        except OSError as error:
            raise AuthorityError(f"{directory} cannot be written: {error.strerror}") from None


def certify(
    signer: KeyPair | None,
    subject: str,
    uri: str | None,
    hosts: Iterable[str] = (),
    *,
    ends: datetime,
    begins: datetime | None = None,
    usages: Iterable[x509.ObjectIdentifier] = (SERVER, CLIENT),
    key: PrivateKey | None = None,
) -> KeyPair:
    """Create a certificate for *subject*, and return it with its private key.

    Other nodes identify the certificate's holder by *uri*. Clients check that the host they
    connected to is one of *hosts*. If *signer* is None, the result is a self-signed CA. The
    certificate is valid from *begins* until *ends*. The default for *begins* is one hour ago, to
    allow for clock skew.
    """
    key = key or ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, subject)])
    issuer, issuer_key = (signer.certificate.subject, signer.key) if signer else (name, key)
    names: list[x509.GeneralName] = [x509.UniformResourceIdentifier(uri)] if uri else []
    names += map(_host_name, hosts)
    is_authority = signer is None
    extensions: list[tuple[x509.ExtensionType, bool]] = [
        (x509.BasicConstraints(ca=is_authority, path_length=0 if is_authority else None), True),
        (_key_usage(is_authority=is_authority), True),
        (x509.SubjectKeyIdentifier.from_public_key(key.public_key()), False),
        (x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key()), False),
    ]
    if names:
        extensions.append((x509.SubjectAlternativeName(names), False))
    if usages := tuple(usages):
        extensions.append((x509.ExtendedKeyUsage(usages), False))
    builder = x509.CertificateBuilder(
        issuer_name=issuer,
        subject_name=name,
        public_key=key.public_key(),
        serial_number=x509.random_serial_number(),
        not_valid_before=begins or datetime.now(UTC) - _CLOCKS_DIFFER,
        not_valid_after=ends,
    )
    for extension, critical in extensions:
        builder = builder.add_extension(extension, critical=critical)
    return KeyPair(builder.sign(issuer_key, hashes.SHA256()), key)


def _host_name(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ip_address(host))
    except ValueError:
        return x509.DNSName(host)


def _key_usage(*, is_authority: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not is_authority,
        key_cert_sign=is_authority,
        crl_sign=is_authority,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        encipher_only=False,
        decipher_only=False,
    )


def new_authority(cluster: str) -> KeyPair:
    """Return a new CA for *cluster*. A random suffix makes its subject name unique."""
    return certify(
        None,
        f"huffleraft authority {os.urandom(4).hex()}",
        f"{SCHEME}{quote(cluster, safe='')}",
        usages=(),
        ends=datetime.now(UTC) + timedelta(days=_AUTHORITY_DAYS),
    )


def create_authority(directory: Path, cluster: str) -> KeyPair:
    """Create a CA for *cluster*, and write it to ca.crt and ca.key in *directory*.

    Raises AuthorityError on failure. An existing CA is never overwritten, because that would
    invalidate the certificates that it has issued.
    """
    for file in (directory / "ca.crt", directory / "ca.key"):
        if _exists(file):
            raise AuthorityError(
                f"{file} already exists and will not be overwritten; choose another directory"
            )
    authority = new_authority(cluster)
    authority.write(directory, "ca")
    return authority


def issue(
    directory: Path,
    kind: Kind,
    name: str,
    hosts: Iterable[str] = (),
    *,
    ends: datetime,
) -> KeyPair:
    """Issue a certificate from the CA in *directory*, and write NAME.crt and NAME.key there.

    The certificate expires at *ends* or when the CA expires, whichever comes first. It replaces any
    existing certificate for the same node or client. Raises AuthorityError on failure.
    """
    authority = read_authority(directory)
    cluster, last = uri_of(authority.certificate), authority.certificate.not_valid_after_utc
    if cluster is None:
        raise AuthorityError(f"the CA in {directory} has no cluster URI; create a new CA")
    if last <= datetime.now(UTC):
        raise AuthorityError(f"the CA in {directory} expired on {last:%Y-%m-%d}; create a new CA")
    uri = f"{cluster}/{kind}/{name}"
    file = directory / f"{name}.crt"
    if _exists(file) and uri_of(read_certificates(file)[0]) != uri:
        raise AuthorityError(
            f"{file} already exists and is not for {kind} {name}, so it will not be overwritten; "
            "choose another name"
        )
    usages = (SERVER, CLIENT) if kind == "node" else (CLIENT,)  # nodes act as TLS clients too
    issued = certify(authority, name, uri, hosts, usages=usages, ends=min(ends, last))
    issued.write(directory, name)
    return issued


def read_certificates(file: Path) -> list[x509.Certificate]:
    """Return the certificates in the PEM *file*. Raise AuthorityError if none can be read."""
    try:
        certificates: list[x509.Certificate] = x509.load_pem_x509_certificates(_read(file))
        for certificate in certificates:
            _ = certificate.extensions  # extensions are parsed lazily, so check them now
    except (ValueError, x509.DuplicateExtension):
        raise AuthorityError(f"{file} does not contain a valid PEM certificate") from None
    return certificates


def read_authority(directory: Path) -> KeyPair:
    """Load the CA that `huffleraft tls init` created in *directory*. Raises AuthorityError."""
    if not _exists(directory / "ca.crt"):
        raise AuthorityError(
            f"there is no CA in {directory}; create one with: huffleraft tls init {directory}"
        )
    certificate = read_certificates(directory / "ca.crt")[0]
    file = directory / "ca.key"
    try:
        key = load_pem_private_key(_read(file), password=None)
    except (ValueError, TypeError, UnsupportedAlgorithm):
        raise AuthorityError(f"{file} does not contain an unencrypted PEM private key") from None
    if key.public_key() != certificate.public_key() or not isinstance(key, PrivateKey):
        raise AuthorityError(f"{file} does not match the certificate in ca.crt")
    return KeyPair(certificate, key)


def _read(file: Path) -> bytes:
    try:
        return file.read_bytes()
    except OSError as error:
        raise AuthorityError(f"{file} cannot be read: {error.strerror}") from None


def _exists(file: Path) -> bool:
    try:
        return exists(file)
    except OSError as error:
        raise AuthorityError(f"{file} cannot be read: {error.strerror}") from None


def uri_of(certificate: x509.Certificate) -> str | None:
    """Return the `huffleraft://` URI in *certificate*, or None if it has none."""
    uris = _names(certificate, x509.UniformResourceIdentifier)
    return next((uri for uri in uris if uri.startswith(SCHEME)), None)


def hosts_of(certificate: x509.Certificate) -> list[str]:
    """Return the host names and IP addresses that *certificate* is valid for."""
    return _names(certificate, x509.DNSName) + _names(certificate, x509.IPAddress)


def _names(certificate: x509.Certificate, kind: type[x509.GeneralName]) -> list[str]:
    try:
        found = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName)
    except x509.ExtensionNotFound:
        return []
    return [str(name.value) for name in found.value if isinstance(name, kind)]
