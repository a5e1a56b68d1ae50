"""Ask another process to trace this one. This module may use only the standard library."""

import ctypes
import socket
import sys
from typing import Final

from jepsen_lite.machine.tracing.filter import enter

_SET_PTRACER: Final = 0x5961_6D61


def be_traced(tracer: int, address: str) -> None:
    """Let the process *tracer*, which listens on *address*, trace this one from now on."""
    # Yama otherwise lets only an ancestor attach. Without Yama, this call fails, and is not needed.
    ctypes.CDLL(None).prctl(_SET_PTRACER, tracer, 0, 0, 0)
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(f"\0{address}")
        if not connection.recv(1):
            sys.exit("jepsen-lite: the tracer could not attach to this node")
    enter()
