"""A last transaction that was torn by a power loss is never mistaken for damage."""

from __future__ import annotations

import struct
from pathlib import Path
from random import Random

import pytest

from huffleraft.node.store.wal import scan
from huffleraft.node.store.wal_checksums import checksum_words

PAGE, SECTOR = 512, 512


def log(salts: tuple[int, int], ends: set[int], pages: list[bytes]) -> bytes:
    """Build a write-ahead log from *pages*. The frames whose numbers are in *ends* are commits."""
    header = struct.pack(">6I", 0x377F0682, 3007000, PAGE, 0, *salts)
    checksum = checksum_words("<", header, (0, 0))
    frames = [header + struct.pack(">2I", *checksum)]
    for number, page in enumerate(pages, 1):
        prefix = struct.pack(">2I", 1 + number % 7, 8 if number in ends else 0)
        checksum = checksum_words("<", prefix + page, checksum)
        frames.append(prefix + struct.pack(">4I", *salts, *checksum) + page)
    return b"".join(frames)


@pytest.mark.long
def test_any_sectors_of_the_last_transaction_may_be_those_of_an_older_log(tmp_path: Path) -> None:
    count, last = 70, 40  # the number of frames, and the first frame of the last transaction
    begins = 32 + (last - 1) * (24 + PAGE)
    zeros = [bytes(PAGE)] * count
    one_bit = [bytes(n) + b"\4" + bytes(PAGE - n - 1) for n in range(count)]
    older = log((1, 9), set(range(1, count + 1)), zeros)
    newer = log((2, 7), {*range(1, last), count}, one_bit)
    rng = Random(1)
    for _ in range(150):
        share = rng.choice((0.01, 0.1, 0.5, 0.9))
        lost = [at for at in range(begins, len(newer), SECTOR) if rng.random() < share]
        image = bytearray(newer)
        for at in lost:
            sector = slice(max(begins, at // SECTOR * SECTOR), at // SECTOR * SECTOR + SECTOR)
            image[sector] = older[sector]
        (tmp_path / "log").write_bytes(image)
        changed = [at for at in range(len(newer)) if image[at] != newer[at]]

        good = (changed[0] - 32) // (24 + PAGE) if changed else count
        assert scan(tmp_path / "log").good == good, lost
