"""Simulates many power losses, and checks that the node keeps all acknowledged data in each."""

from __future__ import annotations

import shutil
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from random import Random

import anyio

from huffleraft.node.store.memory import MemoryDisk
from tests.huffleraft.node.store.strategies import SMALL_STORE, snapshot_index
from tests.huffleraft.node.store.system_calls import hooked
from tests.support.small_limits import small_limits
from tests.verification.power_loss.disk import Call, Disk, Image
from tests.verification.power_loss.node import NODE, Node, Promise
from tests.verification.power_loss.opening import difference, is_kept, open_image
from tests.verification.power_loss.recorder import Recorder

LIVES = 3
"""A node is bootstrapped, and then restarts twice from an image that a power loss left."""

_STEPS = 20
"""The number of actions in each incarnation."""

_SHARE = 0.25
"""The fraction of file operations after which a power loss is simulated."""


@dataclass(slots=True)
class Tally:
    """Statistics on the power losses that have been simulated."""

    losses: int = 0
    images: int = 0
    """The number of distinct images, each of which was opened."""


@dataclass(frozen=True, slots=True)
class Broken:
    """A restart that failed, or that did not find the expected data."""

    seed: int
    """The seed of the node."""
    what: str
    image: Image

    @property
    def command(self) -> str:
        """The command that reproduces the failure."""
        return f"python -m tests.verification.search power-loss --seed {self.seed} --count 1"


def run_one(seed: int, folder: Path, tally: Tally) -> Broken | None:
    """Simulate the power losses of one node. Return the first restart that fails, or None.

    *folder* holds temporary files.
    """
    rng = Random(seed)
    image, held = None, MemoryDisk()
    for _ in range(LIVES):
        calls = _live(folder / "disk", image, held, rng)
        found: dict[int, MemoryDisk | str] = {}  # in each image, which is opened once
        for number, (left, promise) in enumerate(_losses(calls, rng), 1):
            tally.losses += 1
            if (key := hash(left)) not in found:
                found[key] = open_image(left, folder / "image")
                tally.images += 1
            kept = next((one for one in promise if is_kept(one, found[key])), None)
            if kept is None:
                return Broken(seed, difference(promise[-1], found[key]), left)
            # Choose the image for the next start uniformly, but prefer the rare ones from
            # which it must restore a snapshot.
            restores = snapshot_index(kept) > kept.last_applied
            if rng.random() < (0.5 if restores else 1 / number):
                image, held = left, replace(kept, boot=found[key].boot - 1)
    return None


def _live(disk: Path, image: Image | None, held: MemoryDisk, rng: Random) -> list:
    """Run a node, starting from the disk contents in *image*.

    Return a list of the node's file operations, interleaved with the data that it acknowledged.
    """
    shutil.rmtree(disk, ignore_errors=True)
    disk.mkdir()
    if image is not None:
        image.write(disk)
    recorder: Recorder[Promise] = Recorder(disk)
    with (
        hooked(recorder),
        small_limits(SMALL_STORE | {"node.store.flushed_rows.DEFERRED_SINCE": 1}),
    ):
        anyio.run(Node(recorder, held, rng).live, disk / NODE, _STEPS)
    recorder.look()
    return recorder.calls


def _losses(calls: Sequence[Call | Promise], rng: Random) -> Iterator[tuple[Image, Promise]]:
    """Simulate power losses at random points among the file operations in *calls*.

    For each one, yield the resulting disk image and the data that must have survived.
    """
    disk = Disk()
    promise = None
    for call in calls:
        if isinstance(call, list):
            promise = call
        else:
            disk.ask(call)
        if promise is not None and rng.random() < _SHARE:
            yield disk.left(rng), promise
