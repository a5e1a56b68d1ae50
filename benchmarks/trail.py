"""Measure what it costs a disk to remember its calls, in CPU time.

.venv/bin/python -m benchmarks.trail
"""

from __future__ import annotations

import time

from jepsen_lite.machine.disks.model import ROOT, Disk
from jepsen_lite.machine.disks.model.trail import TracedDisk
from jepsen_lite.plan import CrashModel


def measure(kind: type[Disk], size: int, writes: int) -> tuple[float, float]:
    """Return the seconds for each append, with a sync after every tenth, and for a power loss."""
    disk, data = kind(CrashModel.EXT4, now=0), memoryview(b"x" * size)
    file = disk.create(ROOT, b"log", 0o644).inode
    began = time.process_time()
    for number in range(writes):
        disk.write(file, number * size, data)
        if number % 10 == 0:
            disk.sync(file)
    written = time.process_time()
    disk.crash(0)
    return (written - began) / writes, time.process_time() - written


def main() -> None:
    """Print the best of five alternating measurements for each size of write."""
    for size, writes in ((100, 20_000), (4096, 10_000), (131_072, 400)):
        rounds = [measure(Disk, size, writes) + measure(TracedDisk, size, writes) for _ in range(5)]
        write, crash, traced_write, traced_crash = map(min, zip(*rounds, strict=True))
        print(
            f"{size:7} bytes: a write takes {traced_write * 1e6:.1f} µs instead of "
            f"{write * 1e6:.1f}, a power loss {traced_crash * 1e3:.0f} ms instead of "
            f"{crash * 1e3:.0f}"
        )


if __name__ == "__main__":
    main()
