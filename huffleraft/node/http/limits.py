"""Limits on how much of a node's memory a client can use, and on how long a client can stall.

Each size is checked before memory is allocated. On each connection, a hostile client can therefore
make the node hold at most one request head, one body and one read buffer.

The number of client connections is limited too, because a node that runs out of file descriptors
can neither talk to its peers nor open its own files. Part of the process's descriptor limit
(`RLIMIT_NOFILE`) is reserved for peers and files, and clients share the rest.
"""

from __future__ import annotations

import logging
import math
import sys
from dataclasses import dataclass, field
from typing import Final

from huffleraft.node import wire
from huffleraft.node.kv.limits import VALUE_BYTES_MAX

if sys.platform != "win32":
    import resource

_log = logging.getLogger("huffleraft.http")

HEAD_BYTES_MAX: Final = 16 << 10
"""The size limit for a request line and its headers.

It leaves room for the longest key, which can take 12,288 bytes when percent-encoded.
"""

HEADERS_MAX: Final = 64
"""The maximum number of headers in a request."""

SLICE_BYTES: Final = 8 << 10
"""How many bytes of input are parsed at a time.

The node handles the requests in one slice before it parses the next slice. This limits how many
pipelined requests it holds in memory.
"""

READ_BYTES: Final = 16 << 10
"""The size of a socket read, except while a request body is being received."""

BODY_READ_BYTES: Final = 256 << 10
"""The size of a socket read while a request body is being received."""

UNCOUNTED_BYTES: Final = 16 << 10
"""Bodies up to this many bytes are not counted against any memory budget.

The number of connections is limited, and each may buffer this much anyway.
"""

SMALL_READ_BYTES: Final = 512
"""The size below which a socket read counts as small. A full packet is always larger.

A read that completes a request's head or body never counts as small.
"""

SMALL_READS_MAX: Final = 4
"""How many consecutive small reads of one head or body make the node pause between reads."""

CAS_BODY_BYTES_MAX: Final = 2 * (4 * math.ceil(VALUE_BYTES_MAX / 3)) + 4096
"""The body size limit for a compare-and-set or a transaction.

It leaves room for two base64-encoded values of the maximum size, plus 4 KiB of JSON.
"""

BACKUP_PIECE_BYTES: Final = 256 << 10
"""The size of one chunk of a backup.

A client downloads each chunk with one request. The chunk must be small enough that this request
does not time out on a slow link.
"""

PUBLIC_BODY_BYTES_MAX: Final = 4 << 10
"""The size limit for the body of an etcd request that needs no credentials."""

KV_PATH: Final = wire.KEY.encode()


def is_for_etcd(path: bytes) -> bool:
    """Return whether *path* belongs to the etcd-compatible API."""
    return path.startswith(b"/v3/") or path == b"/version"


def resolve_alias(path: bytes) -> bytes:
    """Return *path* with `/v3beta/` replaced by `/v3/`, since etcd 3.4 serves both."""
    return b"/v3/" + path.removeprefix(b"/v3beta/") if path.startswith(b"/v3beta/") else path


# File descriptors.

RESERVED: Final = 150
"""The number of file descriptors that are reserved for the node, and unavailable to clients.

They cover:

- two connections per peer, and connections from nodes that are not yet members (48);
- the database, its log, snapshots and their directories (16);
- the event loop, the standard streams and the listening socket (8);
- the threads that resolve host names (2 each).
"""

CLIENTS_MAX: Final = 4_096
"""The maximum number of client connections.

This applies even if more file descriptors are available, because each connection uses memory.
"""

UNIDENTIFIED: Final = 128
"""How many connections are allowed in addition to the maximum number of client connections.

The extra connections are for peers that have not identified themselves yet, and for clients that
are being rejected.
"""

_CLIENTS_MIN: Final = 16


def raise_limit() -> None:
    """Raise the soft limit on open files to the number that a node needs, or as high as allowed.

    The soft limit is usually only 1,024 or 256, to protect programs that call select(). A program
    that does not call select() may raise it up to the hard limit. `huffleraft serve` calls this
    function. An application that embeds a node decides for itself whether to call it.
    """
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = CLIENTS_MAX + UNIDENTIFIED + RESERVED
    if hard != resource.RLIM_INFINITY:
        wanted = min(wanted, hard)
    if soft == resource.RLIM_INFINITY or soft >= wanted:
        return
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
    except (OSError, ValueError) as error:  # the system may impose a lower limit
        _log.warning("could not raise the limit on open files above %d: %s", soft, error)


def clients_allowed() -> int:
    """Return how many client connections the current limit on open files allows."""
    soft, _hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if soft == resource.RLIM_INFINITY:
        return CLIENTS_MAX
    return max(_CLIENTS_MIN, min(CLIENTS_MAX, soft - RESERVED - UNIDENTIFIED))


@dataclass(frozen=True, slots=True, kw_only=True)
class HttpSettings:
    """The HTTP server's limits on connections and memory, and its timeouts in seconds."""

    connections: int = field(default_factory=clients_allowed)
    """The maximum number of HTTP connections.

    At the limit, the node closes an idle connection to make room for a new one. If no connection is
    idle, the new connection gets a 503 and is closed.
    """
    streams: int = field(default_factory=lambda: clients_allowed() // 2)
    """How many of the connections may be used for watches and other long waits."""
    unidentified: int = UNIDENTIFIED
    """How many extra connections are allowed for unidentified peers and rejected clients."""
    head_timeout: float = 5.0
    """The time allowed from the first byte of a request to the end of its headers."""
    body_timeout: float = 30.0
    """The time allowed from the end of a request's headers to the end of its body."""
    send_timeout: float = 30.0
    """The time allowed for the client to receive a response."""
    idle_timeout: float = 60.0
    """How long a connection may be idle before its first or next request."""
    memory_timeout: float = 2.5
    """How long a large body or response may wait for memory before it fails as `overloaded`.

    If the request specifies a timeout, the wait is also limited to half of that timeout. A large
    request waits for its turn for half of its timeout, or else for this long.
    """
    bodies_bytes: int = 8 << 20
    """The memory budget for large request bodies that are being read or handled."""
    slow_bodies_bytes: int = 64 << 20
    """The memory budget for slow uploads. It counts the bytes of large bodies received so far."""
    responses_bytes: int = 64 << 20
    """The memory budget for large responses that clients have not yet received.

    Results that cannot be computed again, and small responses, may overdraw it by three quarters.
    """
    small_read_pause: float = 1.0
    """The pause between reads from a client that sends only a few bytes at a time.

    The client's bytes accumulate in the socket during the pause, so the node needs fewer reads to
    receive them.
    """
    linger: float = 2.0
    """How long a rejected client's connection stays open, so that the client can read the error.

    Any input that arrives during this time is discarded.
    """
