"""Loads and validates a node's certificate, and reloads it while the node runs.

An OpenSSL context cannot safely be updated in place, for two reasons. If a new certificate is
loaded with an old key, the context fails every later handshake. Also, OpenSSL cannot remove a
trusted CA from a context.

A reload therefore builds new contexts and tests them with an in-memory handshake. The handshake
checks the key, the chain, the validity period and the key usage. The new contexts replace the old
ones only if the handshake succeeds.
"""

from __future__ import annotations

import logging
import ssl
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

import anyio

from huffleraft.errors import ConfigurationInvalid
from huffleraft.node.tls.chain import expiry_of, find_chain, name_of
from huffleraft.node.tls.client import client_context
from huffleraft.node.tls.files import RELOAD_FAILED, TlsFiles, absolute, describe_error, load
from huffleraft.node.tls.handshake_queue import HandshakeQueue
from huffleraft.node.tls.identity import Identity, parse_identity
from huffleraft.node.tls.trial import handshake_in_memory
from huffleraft.system.off_loop import in_thread
from huffleraft.system.reloading import POLL_SECONDS, Reloaded
from huffleraft.system.threads import OutOfThreadsError

_log = logging.getLogger("huffleraft.tls")

_DAY: Final = 86_400.0
_WARN_DAYS: Final = (30, 7, 1)
"""The node logs a warning this many days before its certificate expires, once for each value."""


@dataclass(frozen=True, slots=True)
class Contexts:
    """The TLS contexts built from a node's certificate, with its identity and expiry time."""

    server: ssl.SSLContext
    """The context for incoming connections.

    A client certificate is optional, but is verified if the client presents one.
    """
    peer: ssl.SSLContext
    """The context for connecting to other nodes. It verifies node identities, not host names."""
    client: ssl.SSLContext
    """The context for the HTTPS requests that this node makes as a client."""
    identity: Identity
    expires: float
    """The earliest Unix time at which the certificate or a CA in its chain expires."""
    expiring_ca: str | None
    """The name of the CA that expires at `expires`, or None if that is the node's own expiry."""

    @classmethod
    def load(cls, files: TlsFiles, wanted: Identity | None = None) -> Contexts:
        """Build the contexts from *files*, and test them with an in-memory handshake.

        Raises ConfigurationInvalid if the files are unusable, or if *wanted* is given and the
        certificate has a different identity.
        """
        if files.certificate is None:
            raise ConfigurationInvalid("a node needs a certificate and its key, not only a CA file")
        server = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        server.verify_mode = ssl.CERT_OPTIONAL
        # Disable session tickets: our clients never resume, and resumption skips certificate
        # verification.
        server.num_tickets = 0
        server.options |= ssl.OP_NO_RENEGOTIATION  # OpenSSL 1.1 allows renegotiation by default
        peer = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        peer.check_hostname = False
        for context in (server, peer):
            load(context, files)
        try:
            certificate = handshake_in_memory(server, peer)
        except ssl.SSLError as error:
            raise ConfigurationInvalid(
                f"{files.certificate} cannot be used with {files.authority}: "
                f"{describe_error(error)}"
            ) from None
        identity = parse_identity(certificate)
        if identity is None or identity.kind != "node":
            raise ConfigurationInvalid(
                f"{files.certificate} is not a node certificate; "
                "create one with `huffleraft tls issue --node ID`"
            )
        if wanted not in (None, identity):
            raise ConfigurationInvalid(
                f"the certificate identifies {identity}, but this is {wanted}"
            )
        first = min(find_chain(certificate, files), key=expiry_of)
        expiring_ca = None if first is certificate else name_of(first)
        return cls(server, peer, client_context(files), identity, expiry_of(first), expiring_ca)


class Credentials:
    """A running node's TLS certificate.

    The constructor raises ConfigurationInvalid if *files* are unusable.
    """

    def __init__(self, files: TlsFiles) -> None:
        self.files = files = absolute(files)
        self._loaded = Reloaded(
            files.read,
            lambda _contents: Contexts.load(files, self.identity),
            _log,
            RELOAD_FAILED,
            first=lambda _contents: Contexts.load(files),
        )
        self.handshakes = HandshakeQueue()
        """The queue in which incoming connections wait to perform their handshakes."""
        self._warned_days = max(_WARN_DAYS) + 1
        self.failed_handshakes = 0
        """The number of failed handshakes on incoming connections since the node started."""
        # The failure reasons already logged. They are OpenSSL's fixed strings, so remote clients
        # cannot grow the set without bound.
        self._reasons: set[str] = set()

    @property
    def contexts(self) -> Contexts:
        """The TLS contexts for the certificate that is currently in use."""
        return self._loaded.value

    @property
    def identity(self) -> Identity:
        """The node identity in the current certificate."""
        return self.contexts.identity

    @property
    def plain_too(self) -> bool:
        """Whether the node also accepts connections without TLS."""
        return self.files.plain_too

    async def run(self, renewals: Iterable[Callable[[], None]]) -> None:
        """Poll the certificate files for changes and warn of expiry, until cancelled.

        When the CA file changes, every callback in *renewals* is called. The callbacks close
        existing connections, so that peers and clients must reconnect and be verified against the
        new CAs.
        """
        while True:
            self._warn_of_expiry(time.time())
            await anyio.sleep(POLL_SECONDS)
            with suppress(OutOfThreadsError):  # it has been logged
                if await in_thread(self.reload):
                    for renew in renewals:
                        renew()

    def reload(self) -> bool:
        """Reload the TLS files if they changed. Return whether this loaded a different CA file."""
        authority = self._loaded.contents[0]
        if not self._loaded.reload():
            return False
        self._warned_days = max(_WARN_DAYS) + 1
        _log.info("loaded a new certificate for %s", self.identity)
        return self._loaded.contents[0] != authority

    def note_failed_handshake(self, host: str, error: BaseException) -> None:
        """Count a failed handshake from *host*. Each distinct reason is logged only once."""
        self.failed_handshakes += 1
        # A healthy peer disconnects too, if it stops or its configuration changes while it dials.
        level, reason = logging.INFO, "the client disconnected or timed out"
        if isinstance(error, ssl.SSLError):
            level, reason = logging.WARNING, describe_error(error)
        if reason not in self._reasons:
            self._reasons.add(reason)
            _log.log(
                level,
                "a TLS handshake with %s failed: %s; this reason will not be logged again",
                host,
                reason,
            )

    def _warn_of_expiry(self, now: float) -> None:
        days = (self.contexts.expires - now) / _DAY
        passed = [mark for mark in _WARN_DAYS if days <= mark < self._warned_days]
        if passed:
            self._warned_days = min(passed)
            ca = self.contexts.expiring_ca
            whose = "this node" if ca is None else f"this node's CA ({ca})"
            _log.warning("the certificate of %s ends in %.1f days", whose, days)
