"""Create a network namespace with a TUN device, as root or as an ordinary user."""

from __future__ import annotations

import os
import socket
import struct
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

from jepsen_lite.machine.namespaces.privileges import (
    CAP_NET_ADMIN,
    CAP_SYS_ADMIN,
    CLONE_NEWNET,
    call_libc,
    create_user_namespace,
    find_nsenter,
    is_root_with,
    step,
    user_namespace_options,
)
from jepsen_lite.machine.proxy.server import CommandRefused

if sys.platform != "win32":
    import fcntl

PACKET_BYTES_MAX: Final = 65_535

_DEVICE: Final = b"eth0"
_NETMASK: Final = "255.255.0.0"

_TUNSETIFF: Final = 0x4004_54CA
_SIOCSIFFLAGS: Final = 0x8914
_SIOCSIFADDR: Final = 0x8916
_SIOCSIFNETMASK: Final = 0x891C
_SIOCSIFMTU: Final = 0x8922
_IFF_UP: Final = 0x1
_IFF_TUN: Final = 0x1
_IFF_NO_PI: Final = 0x1000


def gain_privileges() -> tuple[str, ...]:
    """Allow this process to create network namespaces. It must not have started a thread yet.

    An ordinary user needs a user namespace for that, in which the user keeps the same ids. Root
    gets none, so that its nodes can still switch to another user.

    Return the start of the nsenter command that gives another process the same privileges.
    """
    if sys.platform != "linux":
        raise CommandRefused("only Linux has network namespaces")
    nsenter = find_nsenter()
    if is_root_with(CAP_NET_ADMIN | CAP_SYS_ADMIN):
        return (nsenter,)
    create_user_namespace()
    return nsenter, *user_namespace_options()


class Namespace:
    """A network namespace with the address *host*. Raises CommandRefused if that is forbidden.

    `device` is a file descriptor from which the namespace's outgoing IP packets are read, and to
    which its incoming packets are written. `path` identifies the namespace to nsenter.
    """

    def __init__(self, host: str) -> None:
        self.host = host
        # A namespace applies to a thread, and an ordinary user cannot return to the original one.
        self._thread = ThreadPoolExecutor(1)
        self.device, self.path = self._thread.submit(self._create).result()

    def make_socket(self, family: int, kind: int, protocol: int) -> socket.socket:
        """Return a socket that belongs to the namespace, whichever thread uses it."""
        return self._thread.submit(socket.socket, family, kind, protocol).result()

    def _create(self) -> tuple[int, str]:
        with step("create a network namespace"):
            call_libc("unshare", CLONE_NEWNET)
        with step("open /dev/net/tun"):
            device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
        with step("set up a network device"), socket.socket() as control:
            _set(device, _TUNSETIFF, _DEVICE, struct.pack("H", _IFF_TUN | _IFF_NO_PI))
            _set(control.fileno(), _SIOCSIFMTU, _DEVICE, struct.pack("i", PACKET_BYTES_MAX))
            # The netmask also shrinks the loopback device's range, which would cover all nodes.
            for name, host in ((b"lo", "127.0.0.1"), (_DEVICE, self.host)):
                _set(control.fileno(), _SIOCSIFFLAGS, name, struct.pack("H", _IFF_UP))
                _set(control.fileno(), _SIOCSIFADDR, name, _socket_address(host))
                _set(control.fileno(), _SIOCSIFNETMASK, name, _socket_address(_NETMASK))
        with step("route loopback addresses in a namespace"):
            Path(f"/proc/sys/net/ipv4/conf/{_DEVICE.decode()}/route_localnet").write_text("1")
        return device, f"/proc/{os.getpid()}/task/{threading.get_native_id()}/ns/net"


def _set(descriptor: int, request: int, device: bytes, value: bytes) -> None:
    """Change a setting of a network device. See netdevice(7)."""
    fcntl.ioctl(descriptor, request, struct.pack("16s24s", device, value))


def _socket_address(host: str) -> bytes:
    return struct.pack("HH4s", socket.AF_INET, 0, socket.inet_aton(host))
