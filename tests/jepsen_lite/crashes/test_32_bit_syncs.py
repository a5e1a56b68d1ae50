"""The FUSE recorder sees the syncs of 32-bit programs, whose calls have other numbers."""

import platform
import subprocess
import sys

import pytest

from jepsen_lite.crashes.recorders import record_with
from jepsen_lite.crashes.recording import SYNCS, StillDisk
from jepsen_lite.plan import CrashModel
from tests.jepsen_lite.machine.disks.machine import require_disks

pytestmark = pytest.mark.long

GETPID, SYNC, SYNCFS = 20, 36, 344
PROGRAM = r"""
import ctypes, mmap, os, sys
code = mmap.mmap(-1, 16, prot=mmap.PROT_READ | mmap.PROT_WRITE | mmap.PROT_EXEC)
# push rbx; mov eax, edi; mov ebx, esi; int 0x80; pop rbx; ret
code.write(b"\x53\x89\xf8\x89\xf3\xcd\x80\x5b\xc3")
call = ctypes.CFUNCTYPE(*[ctypes.c_int] * 3)(ctypes.addressof(ctypes.c_char.from_buffer(code)))
sys.exit(call(int(sys.argv[1]), os.open(".", os.O_RDONLY)) < 0)
"""


def call_as_on_i386(number):
    return subprocess.call([sys.executable, "-Sc", PROGRAM, str(number)])


@pytest.mark.parametrize("number, syncs", [(GETPID, 0), (SYNC, 1), (SYNCFS, 1)])
def test_a_32_bit_sync_is_recorded(tmp_path, number, syncs):
    require_disks()
    if platform.machine() != "x86_64" or call_as_on_i386(GETPID) != 0:
        pytest.skip("this machine runs no programs for i386")
    disk = StillDisk(CrashModel.EXT4, now=0)
    take = record_with("fuse")(lambda: call_as_on_i386(number), disk, tmp_path, 100)
    assert sum(event.name in SYNCS for event in take.events) == syncs
