"""Identify the caller of a connection from the first bytes that it sends.

A node classifies its own incoming connections in a similar way.
"""

from __future__ import annotations

import re
from typing import Final

from huffleraft.errors import FrameInvalid
from huffleraft.node.runtime.peers.frames import MAGIC, FrameReader
from huffleraft.node.runtime.peers.handshake import HELLO_BYTES_MAX, decode_hello
from huffleraft.node.tls.stream import HANDSHAKE
from jepsen_lite.machine.proxy.callers import STRANGER, Caller
from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.targets.huffleraft.proxy.client_hello import parse_server_name

OPENING_BYTES_MAX: Final = 2 * HELLO_BYTES_MAX
"""An upper bound on the length of a valid peer handshake, in bytes."""

_NODE_AND_BOOT: Final = re.compile(r"(.+)\.([0-9]{1,18})")
"""Matches the TLS server name that a node under test sends: its id and its boot number.

See `huffleraft.node.tls.peers.SHOW_CALLER`.
"""


def identify_caller(opening: bytes) -> Caller | None:
    """Identify the caller from *opening*, the first bytes that it sent.

    Return None if more bytes are needed.
    """
    if opening.startswith(HANDSHAKE):
        return _identify_tls_caller(opening)
    if not opening.startswith(MAGIC):
        return None if MAGIC.startswith(opening) else Caller(CLIENTS)
    try:
        bodies = FrameReader().feed(opening[len(MAGIC) :])
        if bodies:
            hello = decode_hello(bodies[0])
            return Caller(hello.node_id, hello.boot)
    except FrameInvalid:
        return STRANGER
    return STRANGER if len(opening) > OPENING_BYTES_MAX else None


def _identify_tls_caller(opening: bytes) -> Caller | None:
    try:
        host = parse_server_name(opening)
    except ValueError:
        return STRANGER
    if host is None:
        return None
    node = _NODE_AND_BOOT.fullmatch(host)
    return Caller(node[1], int(node[2])) if node else Caller(CLIENTS)
