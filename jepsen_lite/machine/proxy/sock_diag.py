"""Look up sockets in the Linux kernel, through the netlink interface sock_diag(7).

The time of a lookup does not depend on the number of sockets. Reading `/proc/net/tcp` takes so long
on a busy machine that clusters miss their heartbeats.
"""

from __future__ import annotations

import errno
import os
import socket
import struct
from collections.abc import Callable, Iterator
from typing import Final, NamedTuple, TypeAlias

from jepsen_lite.machine.proxy.callers import Address

MakeSocket: TypeAlias = Callable[[int, int, int], socket.socket]
"""Creates a socket from a family, a type and a protocol, possibly in another network namespace."""

_AF_NETLINK: Final = 16
_NETLINK_SOCK_DIAG: Final = 4
_SOCK_DIAG_BY_FAMILY: Final = 20
_NLM_F_REQUEST: Final = 1
_NLM_F_DUMP: Final = 0x300
_NLMSG_ERROR: Final = 2
_NLMSG_DONE: Final = 3
_TCP_TIME_WAIT: Final = 6
_TCP_LISTEN: Final = 10
_ALL: Final = 0xFFFF_FFFF

_HEADER: Final = struct.Struct("=IHHII")  # nlmsghdr: length, type, flags, sequence number, sender
_REQUEST: Final = struct.Struct("=BBxxI")  # inet_diag_req_v2: family, protocol, states
_ENDS: Final = struct.Struct("!HH16s16sIII")  # inet_diag_sockid: ports, hosts, interface, cookie
_RESPONSE: Final = struct.Struct("=xB66xI")  # inet_diag_msg: state, inode
_ERROR: Final = struct.Struct("=i")
_ENDS_OFFSET: Final = 4  # in inet_diag_msg
_MAPPED_IPV4: Final = bytes(10) + b"\xff\xff"


class OpenSocket(NamedTuple):
    """A TCP or UDP socket that a process has open. *remote* is None if it is not connected."""

    protocol: int
    local: Address
    remote: Address | None
    inode: int


class SocketTable:
    """The sockets of one network namespace. Raises OSError if the system has no sock_diag."""

    def __init__(self, make_socket: MakeSocket = socket.socket) -> None:
        self._netlink = make_socket(_AF_NETLINK, socket.SOCK_DGRAM, _NETLINK_SOCK_DIAG)
        try:
            self._check(make_socket)
        except OSError:
            self.close()
            raise

    def close(self) -> None:
        """Close the netlink socket."""
        self._netlink.close()

    def inode(self, local: Address, remote: Address) -> int | None:
        """Return the inode of the socket that connects *local* to *remote*.

        Return None if no process has that socket open.
        """
        state, inode = self._look_up(local, remote)
        return inode if inode and state != _TCP_LISTEN else None

    def is_listening(self, address: Address) -> bool:
        """Return whether a socket accepts connections to *address*, without connecting to it."""
        return self._look_up(address, (address[0], 0))[0] == _TCP_LISTEN

    def open_sockets(self) -> list[OpenSocket]:
        """Return all TCP and UDP sockets. Unlike a lookup, this takes milliseconds."""
        return [
            one
            for protocol in (socket.IPPROTO_UDP, socket.IPPROTO_TCP)
            for family in (socket.AF_INET6, socket.AF_INET)
            for one in self._dump(family, protocol)
        ]

    def _dump(self, family: int, protocol: int) -> Iterator[OpenSocket]:
        """Yield the sockets of one kind, or none if the kernel does not support that kind."""
        request = _REQUEST.pack(family, protocol, _ALL & ~(1 << _TCP_TIME_WAIT))
        self._send(request + bytes(_ENDS.size), _NLM_F_REQUEST | _NLM_F_DUMP)
        while True:
            messages, offset = self._netlink.recv(65536), 0
            while offset < len(messages):
                length, kind, *_ = _HEADER.unpack_from(messages, offset)
                if kind in {_NLMSG_DONE, _NLMSG_ERROR}:
                    return
                body, offset = offset + _HEADER.size, offset + (length + 3) // 4 * 4
                if inode := _RESPONSE.unpack_from(messages, body)[1]:
                    port, peer_port, host, peer, *_ = _ENDS.unpack_from(
                        messages, body + _ENDS_OFFSET
                    )
                    remote = (_host(family, peer), peer_port) if peer_port else None
                    yield OpenSocket(protocol, (_host(family, host), port), remote, inode)

    def _send(self, request: bytes, flags: int) -> None:
        length = _HEADER.size + len(request)
        self._netlink.send(_HEADER.pack(length, _SOCK_DIAG_BY_FAMILY, flags, 0, 0) + request)

    def _check(self, make_socket: MakeSocket) -> None:
        """Look up a new socket. A kernel without the module tcp_diag finds no socket at all."""
        with make_socket(socket.AF_INET, socket.SOCK_STREAM, 0) as probe:
            probe.bind(("127.0.0.1", 0))
            probe.listen()
            if not self.is_listening(probe.getsockname()):
                raise OSError(errno.ENOSYS, "the kernel does not report its TCP sockets")

    def _look_up(self, local: Address, remote: Address) -> tuple[int, int]:
        """Return the state and inode of a socket, or zeros if it does not exist."""
        family = socket.AF_INET6 if ":" in local[0] else socket.AF_INET
        hosts = socket.inet_pton(family, local[0]), socket.inet_pton(family, remote[0])
        request = _REQUEST.pack(family, socket.IPPROTO_TCP, _ALL)
        request += _ENDS.pack(local[1], remote[1], *hosts, 0, _ALL, _ALL)
        self._send(request, _NLM_F_REQUEST)
        response = self._netlink.recv(8192)
        if _HEADER.unpack_from(response)[1] != _NLMSG_ERROR:
            state, inode = _RESPONSE.unpack_from(response, _HEADER.size)
            return state, inode
        code = -_ERROR.unpack_from(response, _HEADER.size)[0]
        if code == errno.ENOENT or family == socket.AF_INET6:  # the kernel may have no IPv6
            return 0, 0
        raise OSError(code, os.strerror(code))


def _host(family: int, packed: bytes) -> str:
    """Return an address as text. An IPv6 socket that talks IPv4 gets the IPv4 address."""
    if family == socket.AF_INET:
        return socket.inet_ntoa(packed[:4])
    if packed.startswith(_MAPPED_IPV4):
        return socket.inet_ntoa(packed[len(_MAPPED_IPV4) :])
    return socket.inet_ntop(family, packed)
