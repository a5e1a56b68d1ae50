"""Each way to write and to sync reaches the model as the right calls, in the right order."""

import json
import subprocess
import sys

import pytest

from tests.jepsen_lite.machine.disks import logged
from tests.jepsen_lite.machine.disks.machine import TIMEOUT, require_disks
from tests.jepsen_lite.machine.disks.operations import PWRITEV2

pytestmark = pytest.mark.long

PREPARE = f"""
import contextlib, ctypes, mmap, os
libc = ctypes.CDLL(None)
{PWRITEV2}
def opened(flags=0): return os.open("file", os.O_RDWR | os.O_CREAT | flags)
def sync_range(file, offset, length, flags):
    return libc.sync_file_range(file, ctypes.c_int64(offset), ctypes.c_int64(length), flags)
f = opened(); os.ftruncate(f, 131072); m = mmap.mmap(f, 0)
"""

IN_CONTAINER = """
m.close()
assert libc.unshare(0x20000) == libc.mount(b".", b"/usr", None, 0x1000, None) == 0
os.chdir("/usr"); os.mkdir("below"); m = mmap.mmap(opened(), 0); os.rename("file", "below/a\\nb")
"""

CASES = {
    "m[0] = 1": "write 0",
    "m[0] = 1; os.execlp('sync', 'sync')": "write 0, sync",
    "m[0] = 1; m.close(); os.pwrite(f, b'x', 9)": "write 0, write 9",
    "m[0] = 1; os.fsync(f); m[0] = 2; m.flush()": "write 0, fsync, write 0, fsync",
    "m[0] = m[65536] = 1; m.flush(65536, 1)": "write 65536, fsync, write 0",
    "if not os.fork(): m[0] = 1; os.kill(os.getpid(), 9)\nos.wait(); os.sync()": "write 0, sync",
    "m[0] = 1; os.sync()": "write 0, sync",
    f"{IN_CONTAINER}m[0] = 1; os.sync()": "write 0, sync",
    "assert os.system('sync -f file') == 0": "sync",
    "assert libc.syncfs(os.open('/proc', 0)) == 0 and libc.syncfs(-1) == -1": "",
    "d = opened(os.O_DSYNC); os.pwrite(d, b'x', 5); os.fsync(d)": "write 5, fsync 5-6, fsync",
    "pwritev2(f, b'x', 5, RWF_SYNC)": "write 5, fsync 5-6",
    "os.write(opened(os.O_SYNC), bytes(2 << 20))": "write 0, fsync 0-2097152",
    "m = mmap.mmap(opened(os.O_DSYNC), 0); m[0] = 1; m.flush()": "write 0, fsync",
    "os.write(opened(os.O_DIRECT), mmap.mmap(-1, 512))": "write 0, out 0-512",
    "os.write(opened(os.O_DIRECT), b'x')": "write 0",
    "m[0] = m[65536] = 1; sync_range(f, 65536, 0, 7)": "write 65536, out 65536-131072, write 0",
    "assert sync_range(f, 1, 2, 6) == sync_range(f, 0, 0, 2) == 0": "out 1-3",
    "assert sync_range(f, -1, 0, 7) == sync_range(f, 0, 0, 15) == -1": "",
    "with contextlib.suppress(OSError): os.setxattr(f, 'user.a', b'')": "unknown",
    "assert os.system('touch a && cp -a a b && sed -i d b') == 0": "",
    "os.write(f, b'#!/bin/sh\\nsync;exit\\n'); m.close(); os.ftruncate(f, 20); os.close(f)\n"
    "os.execl('file', 'file')": "write 0, sync",
}


def test_system_calls_reach_the_model_in_order(tmp_path):
    require_disks()
    programs = json.dumps({program: PREPARE + program for program in CASES})
    command = [sys.executable, logged.__file__, tmp_path]
    output = subprocess.check_output(command, input=programs, text=True, timeout=TIMEOUT)
    assert json.loads(output) == CASES
    assert list(tmp_path.iterdir()) == []
