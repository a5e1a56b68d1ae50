"""The FUSE recorder sees the syncs of 32-bit programs, whose calls have other numbers."""

import platform
import subprocess
import sys
from pathlib import Path

import pytest

from jepsen_lite.crashes.recorders import record_with
from jepsen_lite.crashes.recording import SYNCS, StillDisk
from jepsen_lite.plan import CrashModel
from tests.jepsen_lite.machine.disks.machine import require_disks

pytestmark = pytest.mark.long

GETPID, SYNC, RENAME, SYNC_FILE_RANGE, SYNCFS = 20, 36, 38, 314, 344
PROGRAM = r"""
import ctypes, mmap, os, sys
MAP_32BIT, ANY_ACCESS = 0x40, 0x7
code = mmap.mmap(-1, 32, mmap.MAP_PRIVATE | MAP_32BIT, ANY_ACCESS)
# push rbx; mov eax, edi; mov ebx, esi; mov ecx, edx; int 0x80; pop rbx; ret
code.write(b"\x53\x89\xf8\x89\xf3\x89\xd1\xcd\x80\x5b\xc3".ljust(16) + b"f\0../f\0")
start = ctypes.addressof(ctypes.c_char.from_buffer(code))
call = ctypes.CFUNCTYPE(*[ctypes.c_int] * 4)(start)
number, file = int(sys.argv[1]), os.open(".", os.O_RDONLY)
sys.exit(call(number, start + 16 if number == 38 else file, start + 18) < 0)
"""


def call_as_on_i386(number):
    return subprocess.call([sys.executable, "-Sc", PROGRAM, str(number)])


@pytest.mark.parametrize(
    "number, syncs, gaps",
    [
        (GETPID, 0, []),
        (SYNC, 1, []),
        (SYNCFS, 1, []),
        (SYNC_FILE_RANGE, 0, ["syncs-unseen"]),
        (RENAME, 0, ["edge-crossed"]),
    ],
)
def test_a_32_bit_call_is_recorded_or_is_a_gap(tmp_path, number, syncs, gaps):
    def run():
        Path("f").touch()
        call_as_on_i386(number)

    require_disks()
    if platform.machine() != "x86_64" or call_as_on_i386(GETPID) != 0:
        pytest.skip("this kernel runs no 32-bit programs")
    take = record_with("fuse")(run, StillDisk(CrashModel.EXT4, now=0), tmp_path, 100)
    assert sum(event.name in SYNCS for event in take.events) == syncs
    assert [gap.code for gap in take.gaps] == gaps
