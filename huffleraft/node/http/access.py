"""Access control: allows or rejects a request from its head alone, before the body is read.

The head is the request line and the headers. Each route declares the role that it requires and the
keys that it touches. A request that matches no route requires the admin role. If a node forwards a
request to another node, the second node does not check the request again.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Collection
from contextlib import suppress
from functools import partial
from hmac import compare_digest
from pathlib import Path
from typing import TYPE_CHECKING, Final

import anyio
import msgspec

from huffleraft.errors import BadRequest, InvalidKey
from huffleraft.node import wire
from huffleraft.node.codec.keys import OWN
from huffleraft.node.http.access_file import (
    Caller,
    Callers,
    Role,
    SettledReader,
    hash_token,
    parse,
    parse_replacement,
    read_text,
)
from huffleraft.node.http.etcd.routes import ETCD_ROUTES
from huffleraft.node.http.limits import KV_PATH, is_for_etcd
from huffleraft.node.http.messages import Request
from huffleraft.node.http.options import SESSION, parse_key, parse_options
from huffleraft.node.http.problems import Problem, to_problem
from huffleraft.node.http.route import Keys, Route, Rule
from huffleraft.node.http.table import ROUTES, find_rule
from huffleraft.system.off_loop import in_thread
from huffleraft.system.reloading import POLL_SECONDS, Reloaded
from huffleraft.system.threads import OutOfThreadsError

if TYPE_CHECKING:
    from huffleraft.node.tls.identity import Identity

_log = logging.getLogger("huffleraft.http")


_MEMBERS: Final = wire.MEMBERS.encode()
_SESSIONS: Final = wire.SESSIONS.encode()
_STATUS: Final = wire.STATUS.encode()

LIVENESS: Final = wire.LIVEZ.encode()
"""The one path that is served over plain HTTP even if the node requires TLS."""

OPEN: Final = frozenset(route.fixed_path for route in ROUTES if route.public)
"""The native API's public paths. They need no credentials, as they reveal nothing confidential."""

_ETCD_OPEN: Final = frozenset(route.fixed_path for route in ETCD_ROUTES if route.public)

_HASH_RULE: Final = Rule("GET", wire.STATUS, Role.ADMIN, Keys.ALL)
"""The rule for a status request with `hash=true`, which reads the whole state."""

_WITH_A_BODY: Final = frozenset({b"content-length", b"transfer-encoding"})

_SETTLE_SECONDS: Final = 1.0
"""A starting node watches the access file until its last change is this long ago."""


def is_open(head: Request, paths: Collection[bytes] = OPEN) -> bool:
    """Return whether the request *head* may be served without credentials.

    It must be a GET or HEAD of one of *paths*. It must also have no body, so that an anonymous
    client cannot make the node buffer one.
    """
    return (
        head.path in paths
        and head.method in ("GET", "HEAD")
        and not any(name in _WITH_A_BODY and value != b"0" for name, value in head.headers)
    )


def is_about_a_session(request: Request) -> bool:
    """Return whether *request* registers a session or has a session header."""
    return request.path == _SESSIONS or any(name == SESSION for name, _ in request.headers)


def is_about_many_keys(request: Request) -> bool:
    """Return whether *request* might involve several keys.

    The handler of such a request must check the keys against the caller's prefix. For all other
    requests, `Access` makes that check.
    """
    if request.path.startswith(KV_PATH):
        return False
    return is_for_etcd(request.path) or _find_rule(request).keys is Keys.BOUNDED


def _find_rule(head: Request) -> Rule:
    if head.path == _STATUS and b"hash=true" in head.query:
        return _HASH_RULE
    return find_rule(head.method, head.path)


def only_reads(request: Request) -> bool:
    """Return whether *request* is safe to cancel and to repeat."""
    rule = _find_rule(request)
    return request.method in ("GET", "HEAD") or rule.role is Role.READ or rule.waits


def _authorizations(request: Request) -> list[bytes]:
    """Return the `Authorization` headers. For etcd clients, add the missing `Bearer` scheme."""
    headers = [value for name, value in request.headers if name == b"authorization"]
    if is_for_etcd(request.path):
        return [value if b" " in value else b"Bearer " + value for value in headers]
    return headers


def _age_of(path: Path) -> float:
    """Return the seconds since the last change of *path*, or 0 if that is unknown."""
    try:
        return abs(time.time() - path.stat().st_mtime)
    except OSError:
        return 0.0


class _Join(msgspec.Struct):
    """The part of a join request that access control reads: the id of the node to add.

    Other fields are ignored here, because the route rejects a join that includes other changes.
    """

    address: str
    id: str


class Access:
    """The access rules of a running node, which are reloaded whenever the access file changes.

    The constructor raises ConfigurationInvalid if the file cannot be read or is invalid. Nobody is
    admitted at first if the file is empty, or no longer has the text that was *seen* earlier.
    """

    def __init__(self, path: Path | str, seen: str | None = None) -> None:
        self._path = Path(path)
        absolute = self._path.absolute()
        self._file = Reloaded(
            SettledReader(absolute, read_text(absolute) if seen is None else seen).read,
            partial(parse_replacement, self._path),
            _log,
            "keeping the previous access rules",
            first=partial(parse, self._path),
        )
        self._use(self._file.value)
        self.reloads = 0
        """How many times the rules have changed."""
        self.on_reload: set[Callable[[], None]] = set()
        """Callbacks to run after each change of the rules."""

    @classmethod
    async def open(cls, path: Path | str) -> Access:
        """Return the rules for a node that starts, while the file may still be being written."""
        seen = read_text(Path(path))
        await anyio.sleep(max(0.0, _SETTLE_SECONDS - _age_of(Path(path))))
        return cls(path, seen)

    def _use(self, rules: Callers) -> None:
        self._callers, self._digest = rules.callers, rules.digest()
        self._certified = {one.certificate: name for name, one in rules.callers.items()}
        self._open = {*OPEN, *(path.encode() for path in rules.open)}

    def report(self) -> wire.AccessRules:
        """Return which rules are in force, and why they are not those of the file."""
        return wire.AccessRules(self._digest, self._file.error)

    async def run(self) -> None:
        """Poll the access file for changes until cancelled."""
        while True:
            await anyio.sleep(POLL_SECONDS / 2)  # a change takes two reads
            with suppress(OutOfThreadsError):  # it has been logged
                await self.reload()

    async def reload(self) -> None:
        """Read the file, and use its rules unless it is invalid, empty or has just changed."""
        if await in_thread(self._file.reload):
            self._use(self._file.value)
            _log.info("reloaded the access rules from %s", self._path)
            self.reloads += 1
            for callback in self.on_reload:
                callback()

    def refusal(self, head: Request, identity: Identity | None) -> Problem | None:
        """Return the error to send if the caller may not make the request *head*, or else None.

        *identity* comes from the caller's certificate, if the caller presented a certificate for
        this cluster. A token takes precedence over a certificate.
        """
        if is_open(head, self._open) or head.path in _ETCD_OPEN:
            return None
        headers = _authorizations(head)
        if not headers and identity is not None and identity.kind == "node":
            if head.path == _MEMBERS and head.method in ("GET", "HEAD", "POST"):
                return None
            return _forbidden("a node certificate only allows listing the members and joining")
        name = self._authenticate(headers, identity)
        if isinstance(name, Problem):
            return name
        return _authorize(name, self._callers[name], head)

    def allows_any_site(self, head: Request) -> bool:
        """Return whether *head* is public or has a token, which no browser sends by itself."""
        if is_open(head) or head.path in _ETCD_OPEN:
            return True
        headers = _authorizations(head)
        return bool(headers) and not isinstance(self._by_token(headers), Problem)

    def named(self, request: Request, identity: Identity | None) -> Request:
        """Return a copy of *request* with the caller's name and key prefix filled in.

        The request must already have passed the access check.
        """
        name = self._authenticate(_authorizations(request), identity)
        # An anonymous or revoked caller is limited to the reserved prefix `OWN`, so it cannot use
        # any ordinary key.
        if isinstance(name, Problem):
            return msgspec.structs.replace(request, prefix=OWN)
        return msgspec.structs.replace(request, caller=name, prefix=self._callers[name].prefix)

    def refusal_in_flight(self, request: Request, identity: Identity | None) -> Problem | None:
        """Recheck a running *request* after the access file was reloaded. Return an error or None.

        Pass the *request* that `named()` returned before the reload, so that `request.prefix` is
        the caller's old prefix. The request may continue if the new rules allow it. If the request
        may use several keys, the caller's new prefix must also cover every key that the old prefix
        covered.
        """
        if problem := self.refusal(request, identity):
            return problem
        now = self.named(request, identity)
        if not is_about_many_keys(request) or request.prefix.startswith(now.prefix):
            return None
        return _forbidden(f"{now.caller} may now only use keys that start with {now.prefix!r}")

    def is_token_of(self, name: str, token: str) -> bool:
        """Return whether *token* belongs to the caller *name*."""
        return self._by_token([b"Bearer " + token.encode()]) == name

    def _authenticate(self, headers: list[bytes], identity: Identity | None) -> str | Problem:
        return self._by_token(headers) if headers else self._by_certificate(identity)

    @staticmethod
    def refusal_of_body(request: Request, identity: Identity | None) -> Problem | None:
        """Return the error to send if the caller may not send the body of *request*, or else None.

        The body is checked only if the caller authenticates with a node certificate. Such a caller
        may add itself to the cluster, but may not make any other membership change.
        """
        if (
            identity is None
            or identity.kind != "node"
            or request.method != "POST"
            or request.body is None  # the body is checked once it has arrived
            or any(name == b"authorization" for name, _ in request.headers)
        ):
            return None
        try:
            adds_itself = msgspec.json.decode(request.body, type=_Join).id == identity.name
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
            adds_itself = False
        return (
            None
            if adds_itself
            else _forbidden(f"{identity.name} may only add itself to the cluster")
        )

    def _by_token(self, headers: list[bytes]) -> str | Problem:
        """Look up the token in *headers*. Return its owner's name, or a 401 error."""
        scheme, _, token = headers[0].partition(b" ")
        if len(headers) > 1 or scheme.lower() != b"bearer":
            return unauthenticated("expected exactly one `Authorization: Bearer TOKEN` header")
        token = token.strip()
        name = token.partition(b".")[0].decode("latin-1")
        caller = self._callers.get(name)
        expected = caller.token_sha256 if caller is not None else None
        if expected is None or not compare_digest(hash_token(token), expected):
            why = "unknown token; it may have been revoked"
            return unauthenticated(why, error="invalid_token")
        return name

    def _by_certificate(self, identity: Identity | None) -> str | Problem:
        """Return the name of the caller whose certificate has *identity*, or a 401 or 403 error."""
        if identity is None:
            return unauthenticated(
                "the request has no credentials; send a token or use a client certificate"
            )
        name = self._certified.get(identity.name)
        return name or _forbidden(f"no caller has the certificate of {identity.name}")


def _authorize(name: str, caller: Caller, head: Request) -> Problem | None:
    """Return why the caller *name* may not send *head*, or None if it may."""
    rule, prefix = _find_rule(head), caller.prefix
    if not caller.role.includes(rule.role):
        return _forbidden(f"{name} has the role {caller.role}, but this requires {rule.role}")
    if not prefix or rule.keys in (Keys.NONE, Keys.BOUNDED):
        return None
    key = ""  # With `Keys.ALL` the key stays empty, so the prefix check below fails.
    try:
        if rule.keys is Keys.PAGE and isinstance(rule, Route):
            key = parse_options(head.query, rule.options).prefix
        elif rule.keys is Keys.ONE:
            key = parse_key(head.path[len(rule.fixed_path) :])
    except (BadRequest, InvalidKey) as error:
        return to_problem(error)
    if key.startswith(prefix):
        return None
    return _forbidden(f"{name} may only use keys that start with {prefix!r}")


def unauthenticated(why: str, *, error: str = "") -> Problem:
    """Return a 401 error with a `WWW-Authenticate` challenge.

    Pass *error* only if the request had an invalid token (RFC 6750, 3.1).
    """
    challenge = 'Bearer realm="huffleraft"' + (f', error="{error}"' if error else "")
    return Problem(401, "unauthenticated", why, headers={"WWW-Authenticate": challenge})


def _forbidden(why: str) -> Problem:
    return Problem(403, "forbidden", why)
