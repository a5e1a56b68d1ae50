"""Small programs for crash tests, and a fixture that runs them."""

import os
from functools import partial
from pathlib import Path

import pytest

from jepsen_lite import crash_test
from tests.jepsen_lite.machine.disks.machine import require_disks


@pytest.fixture
def crash(tmp_path):
    """`crash_test`, with a timeout that no load can reach."""
    require_disks()
    return partial(crash_test, runs=tmp_path / "runs", timeout=100)


def sync(path):
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def old():
    Path("f").write_text("0" * 9)


def save(number=1, steps=("sync file", "rename", "sync directory", "print"), name="t"):
    """Replace the file f. With the default *steps*, that is safe."""
    Path(name).write_text(str(number) * 9)
    with Path(name).open() as file:
        actions = {
            "sync file": lambda: os.fsync(file),
            "rename": lambda: Path(name).replace("f"),
            "sync directory": lambda: sync("."),
            "print": lambda: print(number),  # noqa: T201
        }
        for step in steps:
            actions[step]()


def is_saved(acknowledged):
    text = Path("f").read_bytes()
    if not (text.isdigit() and text == text[:1] * 9):
        raise ValueError("the file is damaged")
    if int(text[:1]) < len(acknowledged):
        raise ValueError("an update was lost")
