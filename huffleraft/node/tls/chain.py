"""Finds a certificate's chain of CAs, and reads the name and expiry time of each certificate."""

from __future__ import annotations

import ssl
import time
from collections.abc import Mapping
from typing import Any, TypeAlias

from huffleraft.errors import ConfigurationInvalid
from huffleraft.node.tls.files import TlsFiles, describe_error

Certificate: TypeAlias = Mapping[str, Any]
"""A certificate in the form that `ssl.SSLObject.getpeercert` returns."""


def find_chain(certificate: Certificate, files: TlsFiles) -> list[Certificate]:
    """Return *certificate*, followed by the unexpired CAs in *files* that form its issuer chain.

    Other CAs in the files are left out, so that an unused old root does not trigger an expiry
    warning. Issuers are matched by name: if two CAs share a name, both are included. Raises
    ConfigurationInvalid if the files cannot be read.
    """
    now = time.time()
    others = [ca for ca in _read_cas(files) if expiry_of(ca) > now]
    chain = [certificate]
    for link in chain:  # the list grows while we iterate
        chain += [ca for ca in others if ca["subject"] == link["issuer"]]
        others = [ca for ca in others if ca["subject"] != link["issuer"]]
    return chain


def _read_cas(files: TlsFiles) -> list[Certificate]:
    """Return the trusted CAs, plus any intermediate CAs in the certificate file."""
    store = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    for path in filter(None, (files.authority, files.certificate)):
        try:
            store.load_verify_locations(cafile=path)
        except OSError as error:
            raise ConfigurationInvalid(f"{path} cannot be read: {describe_error(error)}") from None
    return list(store.get_ca_certs())


def expiry_of(certificate: Certificate) -> float:
    """Return the Unix time at which *certificate* expires."""
    return ssl.cert_time_to_seconds(certificate["notAfter"])


def name_of(certificate: Certificate) -> str:
    """Return the subject of *certificate* in a human-readable form."""
    return ", ".join(f"{name}={value}" for part in certificate["subject"] for name, value in part)
