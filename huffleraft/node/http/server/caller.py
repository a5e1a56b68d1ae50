"""Authenticates the client on a connection and checks that its requests are allowed."""

from __future__ import annotations

import math
from collections.abc import Awaitable
from dataclasses import replace

import msgspec
from anyio.abc import ByteStream

from huffleraft.node.http.access import (
    LIVENESS,
    Access,
    is_about_a_session,
    is_about_many_keys,
    is_open,
    only_reads,
    unauthenticated,
)
from huffleraft.node.http.etcd.refusals import adapt_problem
from huffleraft.node.http.limits import KV_PATH
from huffleraft.node.http.messages import Request, Response, at_once
from huffleraft.node.http.problems import Problem, tls_required
from huffleraft.node.http.router import Router
from huffleraft.node.http.server.revocation import Revocation
from huffleraft.node.http.sites import Sites
from huffleraft.node.tls.chain import expiry_of
from huffleraft.node.tls.credentials import Credentials
from huffleraft.node.tls.identity import Identity
from huffleraft.node.tls.stream import HANDSHAKE, TlsAttribute, TlsStream


class Caller:
    """The client on one connection.

    A certificate for this cluster, if it has one, identifies it.
    """

    __slots__ = (
        "_access",
        "_credentials",
        "_host",
        "_identity",
        "_is_plain",
        "_reloads",
        "_sites",
        "expires",
    )

    def __init__(
        self, host: str, credentials: Credentials | None, access: Access | None, sites: Sites
    ) -> None:
        self._host = host
        self._credentials = credentials
        self._access = access
        self._sites = sites
        self._identity: Identity | None = None
        self._is_plain = True
        self._reloads = access.reloads if access is not None else 0
        self.expires = math.inf
        """The Unix time at which the client's certificate expires."""

    def wants_tls(self, received: bytes) -> bool:
        """Return whether *received* starts a TLS handshake and this node has TLS enabled."""
        return self._credentials is not None and received.startswith(HANDSHAKE)

    async def start_tls(self, stream: ByteStream, received: bytes) -> TlsStream:
        """Perform the server's side of the TLS handshake, and return the encrypted stream.

        *received* holds the bytes already read from *stream*. Raises the same errors as
        `TlsStream.accept`.
        """
        credentials = self._credentials
        assert credentials is not None, "wants_tls() is false without credentials"
        context = credentials.contexts.server
        try:
            secured = await TlsStream.accept(stream, context, received, credentials.handshakes)
        except BaseException as error:  # includes cancellation by the handshake timeout
            credentials.note_failed_handshake(self._host, error)
            raise
        self._is_plain = False
        identity = secured.extra(TlsAttribute.identity, None)  # noqa: S610  # not Django's extra()
        if identity is not None and identity.cluster == credentials.identity.cluster:
            self._identity = identity
            # not Django's extra()
            self.expires = expiry_of(secured.extra(TlsAttribute.certificate))  # noqa: S610
        return secured

    def refusal(self, head: Request) -> Problem | None:
        """Return the error to send if the client may not make the request *head*, else None."""
        credentials = self._credentials
        needs_tls = credentials is not None and not credentials.plain_too
        if needs_tls and self._is_plain:
            return None if is_open(head, (LIVENESS,)) else tls_required()
        from_site = self._sites.refusal(head, is_plain=self._is_plain)
        if (access := self._access) is not None:
            if from_site is not None and access.allows_any_site(head):
                from_site = None
            return access.refusal(head, self._identity) or from_site
        if self._is_plain or self._identity is not None:
            return from_site
        if is_open(head):
            return None
        problem = unauthenticated("the client is not authenticated; present a client certificate")
        return replace(problem, more={"accepts_tokens": False})

    def _add_caller(self, request: Request) -> Request:
        """Return a copy of *request* with the client's name and key prefix filled in.

        The request must already have passed the access check. Only a request that involves a
        session or several keys needs these fields. Any other request is returned unchanged.
        """
        if not is_about_a_session(request) and not is_about_many_keys(request):
            return request
        if not self._is_plain:
            request = msgspec.structs.replace(request, is_secure=True)
        if self._access is not None:
            return self._access.named(request, self._identity)
        caller = self._identity.name if self._identity is not None else None
        return msgspec.structs.replace(request, caller=caller)

    def answer(self, router: Router, request: Request) -> Awaitable[Response]:
        """Return an awaitable of the response to *request*.

        The request's head must already have passed `refusal()`. This method makes the access checks
        that need the body, and then passes the request to *router*.
        """
        access = self._access
        if access is None:
            return router.answer(self._add_caller(request))
        refusal = access.refusal_of_body(request, self._identity)
        if refusal is None and access.reloads != self._reloads:
            # The access file has been reloaded, so check the request again. The request may have
            # passed its first check under the old rules, before it waited for its body or for
            # earlier requests.
            refusal = access.refusal(request, self._identity)
        if refusal is not None:
            return at_once(router.problem(adapt_problem(refusal, request.path)))
        # Do not monitor single-key requests for revoked access. They have to be fast, and they
        # never wait for changes.
        if request.path.startswith(KV_PATH):
            return router.answer(self._add_caller(request))
        return self._answer_revocably(access, router, self._add_caller(request))

    async def _answer_revocably(self, access: Access, router: Router, request: Request) -> Response:
        """Handle *request*. If it is a read or a stream, cancel it when access is revoked."""
        revocation = Revocation(access, self._identity, request)
        # Never cancel a write. It could still take effect, whereas an access error promises the
        # client that the request had no effect.
        if not only_reads(request):
            return revocation.guard(await router.answer(request))
        with revocation.scope():
            response = await router.answer(request)
        # The read was cancelled because the caller's permissions changed. Check the request again
        # from the start: the caller's new prefix may be narrower but still cover the requested
        # keys.
        if revocation.problem is not None:
            return await self.answer(router, request)
        return revocation.guard(response)
