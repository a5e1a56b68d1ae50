"""Keeps the pages of other web sites from using a node without a token.

A browser sends a form or a simple request to any address that a page names, including loopback, and
presents its client certificate. It says who asked in `Sec-Fetch-Site`, or at least in `Origin`. A
GET over plain HTTP may have neither, so every response tells it to hide the result (`messages`).

Without TLS, a site can also point its own name at the node (DNS rebinding). The browser then sees a
single origin, and only `Host` shows the difference.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from huffleraft.errors import ConfigurationInvalid
from huffleraft.naming import shown
from huffleraft.node import wire
from huffleraft.node.http.access import is_open
from huffleraft.node.http.messages import Request
from huffleraft.node.http.problems import Problem, refused

_HOST: Final = re.compile(rb"(?:(?P<address>[\d.]*|\[[^]]*\])|(?P<name>[^:]*?)\.?)(?::\d*)?")
"""The value of `Host`. Browsers take a host of digits and dots for an address, never for a name."""

_NAME: Final = re.compile(r"[\w-]+(\.[\w-]+)*\.?", re.ASCII)
_OWN_REQUESTS: Final = (None, b"same-origin", b"none")
_PROBES: Final = (wire.LIVEZ.encode(), wire.READYZ.encode())

_PRIVATE_DOMAINS: Final = (
    *(b".localhost", b".local", b".home.arpa", b".internal"),  # RFC 6761, 6762, 8375, and ICANN
    *(b".localdomain", b".svc"),  # the conventions of Linux and of Kubernetes
)

_OTHER_ORIGIN: Final = refused(403, "other-origin", "the pages of other sites cannot use this node")


def check_host_names(names: Iterable[str]) -> None:
    """Raise ConfigurationInvalid unless each of *names* is a host name without a port."""
    for name in names:
        if not _NAME.fullmatch(name):
            raise ConfigurationInvalid(
                f"{shown(name)} is not a host name: expected one such as raft.example.org, "
                "without a scheme, a port or a wildcard"
            )


class Sites:
    """The sites that are the node's own: any address, `localhost` and *names*, on any port.

    If the node *trusts_network*, so are the names that only a local network can give out.
    """

    def __init__(self, names: Iterable[str], *, trusts_network: bool = False) -> None:
        self._names = {name.lower().removesuffix(".").encode() for name in (*names, "localhost")}
        self._trusts_network = trusts_network
        self._last_host = b""

    def refusal(self, head: Request, *, is_plain: bool = True) -> Problem | None:
        """Return the error to send if *head* may come from the page of another site."""
        headers = dict(head.headers)
        host = headers.get(b"host", b"")
        if is_plain and host != self._last_host:  # with TLS, the browser has verified the name
            if self._is_own(host):
                self._last_host = host
            elif not is_open(head, _PROBES):
                return _unknown_host(host)
        origin, site = headers.get(b"origin"), headers.get(b"sec-fetch-site")
        if site not in _OWN_REQUESTS:
            is_link = headers.get(b"sec-fetch-dest") == b"document" and is_open(head)
            return None if is_link else _OTHER_ORIGIN
        if origin is None or origin.partition(b"://")[2].lower() == host.lower() != b"":
            return None
        # A proxy may have replaced `Host`. Then only the browser knows that the origin is ours.
        return None if site == b"same-origin" and origin != b"null" else _OTHER_ORIGIN

    def _is_own(self, host: bytes) -> bool:
        if (found := _HOST.fullmatch(host.lower())) is None:
            return False
        if (name := found["name"]) is None or name in self._names:
            return True
        return self._trusts_network and (b"." not in name or name.endswith(_PRIVATE_DOMAINS))


def _unknown_host(host: bytes) -> Problem:
    return refused(
        403,
        wire.UNKNOWN_HOST,
        f"{shown(host.decode('latin-1'))} is not a name of this node; use its address, or start it "
        "with that name in --host-names (host_names= in Python)",
    )
