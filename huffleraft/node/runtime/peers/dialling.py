"""Opens a connection to another node: dials it, sets socket options and checks its identity."""

from __future__ import annotations

import contextlib
import socket
from dataclasses import replace

import anyio
import anyio.lowlevel
from anyio.abc import ByteStream, SocketAttribute

from huffleraft.core.types import NodeId
from huffleraft.errors import (
    ConfigurationInvalid,
    FrameInvalid,
    HandshakeRefused,
    MemberRefused,
    MemberUnreachable,
)
from huffleraft.errors.cluster import CannotDial
from huffleraft.naming import Address, check_advertised
from huffleraft.node.runtime.peers.frames import MAGIC, FrameReader
from huffleraft.node.runtime.peers.handshake import (
    HELLO_BYTES_MAX,
    INQUIRY_BOOT,
    Believes,
    Hello,
    Introduction,
    Member,
    Welcome,
    decode_answer,
    opening,
    validate_answer,
)
from huffleraft.node.tls.credentials import Credentials
from huffleraft.node.tls.peers import PeerWithoutTls, convert_tls_alerts, secure_link
from huffleraft.system.connecting import connect
from huffleraft.system.shortages import lacking
from huffleraft.system.socket_stream import is_quiet

READ_BYTES = 1 << 18
"""The maximum number of bytes to read from a socket in one call."""

LOST = (OSError, anyio.EndOfStream, anyio.BrokenResourceError, anyio.ClosedResourceError)
"""The exceptions that indicate a lost connection."""

_INT_MAX = 2**31 - 1


def prepare(stream: ByteStream) -> None:
    """Enable TCP_NODELAY for low latency, and TCP keepalive to detect a dead peer."""
    # The lint rule S610 is meant for Django's `extra()`, and does not apply here.
    raw = stream.extra(SocketAttribute.raw_socket, None)  # noqa: S610
    if raw is None:
        return
    with contextlib.suppress(OSError):
        raw.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)


def limit_retransmissions(stream: ByteStream, seconds: float) -> None:
    """Have the kernel end the connection if sent data stays unacknowledged for *seconds*.

    By default, it keeps trying for about 15 minutes. Only Linux has this option.
    """
    raw = stream.extra(SocketAttribute.raw_socket, None)  # noqa: S610  # not Django's extra()
    if raw is not None and hasattr(socket, "TCP_USER_TIMEOUT"):
        milliseconds = int(min(1000 * seconds, _INT_MAX))
        with contextlib.suppress(OSError):
            raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, milliseconds)


async def read_opening(stream: ByteStream, received: bytes = b"") -> tuple[bytes, FrameReader]:
    """Read the peer's first frame. Return its body and a new `FrameReader` for later frames.

    *received* holds any bytes that were already read. Raises FrameInvalid unless the data is
    `MAGIC` followed by exactly one frame of at most `HELLO_BYTES_MAX` bytes. If the connection
    closes, the stream's exception is propagated.
    """
    while len(received) < len(MAGIC):
        if not MAGIC.startswith(received):
            break
        received += await stream.receive(HELLO_BYTES_MAX)
    if not received.startswith(MAGIC):
        raise FrameInvalid(
            f"a peer connection must begin with {MAGIC!r}, but this one began with "
            f"{received[: len(MAGIC)]!r}: the other end is not a huffleraft node"
        )
    reader = FrameReader(HELLO_BYTES_MAX)
    bodies = reader.feed(received[len(MAGIC) :])
    while not bodies:
        bodies = reader.feed(await stream.receive(HELLO_BYTES_MAX))
    if len(bodies) > 1 or reader.partial:
        raise FrameInvalid("received extra data before the handshake was complete")
    return bodies[0], reader


async def has_hung_up(stream: ByteStream) -> bool:
    """Return whether a caller no longer waits for the response to its hello."""
    await anyio.lowlevel.checkpoint()  # the event loop sees a close one iteration after the data
    return not is_quiet(stream)


async def dial(
    address: str, me: Member, callee: NodeId | None = None, introduction: Introduction | None = None
) -> tuple[ByteStream, bytes]:
    """Connect to *callee* at *address* and send our hello. Return the stream and the response.

    The caller must set a timeout, and must decode and validate the response.

    Raises OSError or FrameInvalid if the connection or the exchange fails. A malformed *address*
    may have come from a peer, so it is treated as bad peer data and also raises FrameInvalid. With
    TLS, raises HandshakeRefused if either certificate is rejected.
    """
    try:
        at = check_advertised(address)
    except ConfigurationInvalid as error:
        raise FrameInvalid(error.why) from None
    hello = me.hello(introduction)
    try:
        return await _say_hello(at, hello, callee, me.credentials)
    except PeerWithoutTls:
        if me.credentials is None or not me.credentials.plain_too:
            raise
        return await _say_hello(at, hello, callee, None)


async def _say_hello(
    at: Address, hello: Hello, callee: NodeId | None, credentials: Credentials | None
) -> tuple[ByteStream, bytes]:
    stream = await connect(at.host, at.port)
    try:
        prepare(stream)
        if credentials is not None:
            stream = await secure_link(stream, credentials, callee, hello.boot)
        with convert_tls_alerts():
            await stream.send(opening(hello))
            body, _reader = await read_opening(stream)
    except BaseException:
        await anyio.aclose_forcefully(stream)
        raise
    return stream, body


async def identify(
    me: Member,
    address: str,
    timeout: float,
    *,
    callee: NodeId | None = None,
    believes: Believes | None = None,
) -> Welcome:
    """Ask the node at *address* to identify itself. If *callee* is given, its id must match.

    This is an inquiry: an ordinary handshake, except that we send boot number 0 and close the
    connection afterwards. Nodes use inquiries to check a new member, to check their own id before
    bootstrapping, and to find members that have moved. *timeout* is in seconds.

    Raises MemberUnreachable if no huffleraft node responds. Raises HandshakeRefused if the node is
    not *callee*, belongs to another cluster, or refuses *me*. Raises MemberRemoved if *me* has been
    removed from the cluster, unless *believes* rejects that report.
    """
    me = replace(me, boot=INQUIRY_BOOT, address="")
    try:
        with anyio.fail_after(timeout):
            stream, body = await dial(address, me, callee)
            await anyio.aclose_forcefully(stream)
        return validate_answer(me, callee, decode_answer(body), believes=believes)
    except TimeoutError:
        raise MemberUnreachable(address, f"no answer within {timeout:g} s") from None
    except FrameInvalid as error:
        raise MemberUnreachable(address, error.why) from None
    except LOST as error:
        if resource := lacking(error):
            raise CannotDial(address, resource) from None
        raise MemberUnreachable(address, str(error) or type(error).__name__) from None


async def identify_newcomer(
    me: Member, address: str, timeout: float, believes: Believes | None = None
) -> Welcome:
    """Identify a joining node like `identify`, but raise MemberRefused if the handshake fails."""
    try:
        return await identify(me, address, timeout, believes=believes)
    except HandshakeRefused as refusal:
        raise MemberRefused(f"the node at {address} cannot be added: {refusal.why}") from None
