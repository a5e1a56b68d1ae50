"""The disk process, which serves the disks of all nodes in one thread.

It reads commands from standard input, and prints a response to each. When the harness has exited,
it kills the processes that still use the disks, writes the files to the real directories, and
exits. A killed harness therefore leaves nothing behind.
"""

from __future__ import annotations

import errno
import os
import select
import signal
import sys
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, Generic, Protocol, TypeVar

import msgspec
from msgspec.structs import replace

from jepsen_lite.machine.disks import commands, copying
from jepsen_lite.machine.disks.commands import Command, Response
from jepsen_lite.machine.disks.model import Disk, Snapshot
from jepsen_lite.machine.disks.values import DiskCounts, Losses
from jepsen_lite.machine.proxy.server import CommandRefused
from jepsen_lite.plan import CrashModel
from jepsen_lite.support.folders import IMAGES

STDIN: Final = 0
_DECODER: Final = msgspec.json.Decoder(Command)


class AnyDrive(Protocol):
    """One node's disk, together with whatever passes the node's calls on to it."""

    disk: Disk
    images: list[tuple[str, Snapshot]]

    def hold_syncs(self, after: int) -> None:
        """Complete *after* more syncs, and keep the following ones waiting."""

    def freeze(self) -> None:
        """Serve no call until the power loss."""

    def lose_power(self, seed: int, image: str) -> Losses:
        """Lose unsynced changes, and keep what remains as *image*."""

    def counts(self) -> DiskCounts:
        """Return what the node has asked of the disk."""

    def symlinks(self) -> list[tuple[bytes, bytes]]:
        """Return the path and the target of each symlink."""


DriveT = TypeVar("DriveT", bound=AnyDrive)


class DiskServer(ABC, Generic[DriveT]):
    """The disks of the run in *run_folder*."""

    def __init__(self, run_folder: Path, model: CrashModel) -> None:
        self._run_folder = run_folder
        self._model = model
        self._drives: dict[str, DriveT] = {}
        self._earlier_counts: dict[str, DiskCounts] = {}
        self._poller = select.epoll()
        self._poller.register(STDIN, select.EPOLLIN)
        with suppress(OSError, AttributeError):  # before Linux 5.3, we rely on the pipe
            self._poller.register(os.pidfd_open(os.getppid()), select.EPOLLIN)
        self._is_running = True
        self._unread = b""
        self._number = 0

    @abstractmethod
    def run(self) -> None:
        """Serve the nodes and commands until the harness exits, or asks us to exit."""

    @abstractmethod
    def _attach(self, node: str, directory: Path) -> tuple[str, ...]:
        """Give *node* a drive, and return the first words of a command that uses it."""

    @abstractmethod
    def _release(self, node: str, drive: DriveT) -> None:
        """Stop serving *drive*, and leave its files and images in real directories."""

    @abstractmethod
    def _stop_nodes(self) -> None:
        """Kill the processes that still use a disk."""

    def close(self) -> bool:
        """Kill the disks' users, and detach every disk. Return whether all files were written."""
        self._stop_nodes()
        is_complete = True
        for node in tuple(self._drives):
            try:
                self._detach(node)
            except OSError as error:
                sys.stderr.write(f"cannot write the files of {node}: {error}\n")
                is_complete = False
        return is_complete

    def _read_commands(self) -> None:
        data = os.read(STDIN, 1 << 16)
        self._is_running = bool(data)
        *lines, self._unread = (self._unread + data).split(b"\n")
        for line in lines:
            self._number += 1
            try:
                response = self._execute(_DECODER.decode(line)) or Response()
            except (CommandRefused, OSError, msgspec.DecodeError) as error:
                response = Response(error=str(error))
            _print_line(replace(response, number=self._number))

    def _execute(self, command: Command) -> Response | None:
        match command:
            case commands.Attach(node, directory):
                prefix = self._attach(node, Path(os.fsdecode(directory)))
                return Response(prefix=tuple(map(os.fsencode, prefix)))
            case commands.Detach(node):
                self._detach(node)
            case commands.WriteBack():
                for drive in self._drives.values():
                    drive.disk.write_back()
            case commands.HoldSyncs(node, after):
                self._drive(node).hold_syncs(after)
            case commands.Freeze(nodes):
                for drive in [self._drive(node) for node in nodes]:
                    drive.freeze()
            case commands.LosePower(node, seed, image):
                return Response(losses=self._drive(node).lose_power(seed, image))
            case commands.Count():
                nodes = tuple(self._earlier_counts | self._drives)
                counts = {node: self._counts(node) for node in nodes}
                links = {node: drive.symlinks() for node, drive in self._drives.items()}
                return Response(counts=counts, symlinks=links)
            case commands.Exit():
                self._is_running = False
            case _:
                raise CommandRefused(f"these disks do not support {command}")
        return None

    def _drive(self, node: str) -> DriveT:
        if node not in self._drives:
            raise CommandRefused(f"{node} has no disk")
        return self._drives[node]

    def _load(self, node: str, real: Path, owner: tuple[int, int] | None) -> Disk:
        if node in self._drives:
            raise CommandRefused(f"{node} already has a disk")
        if real.is_symlink():
            raise CommandRefused(f"the directory of {node} is a symlink, but must be a directory")
        real.mkdir(parents=True, exist_ok=True)
        try:
            return copying.load(real, self._model, owner)
        except OSError as error:
            why = "they exceed its capacity" if error.errno == errno.ENOSPC else error.strerror
            raise CommandRefused(f"cannot copy the files of {node} to its disk: {why}") from error

    def _detach(self, node: str) -> None:
        drive = self._drive(node)
        self._earlier_counts[node] = self._counts(node)
        del self._drives[node]
        self._release(node, drive)

    def _images_of(self, node: str) -> Path:
        return self._run_folder / "nodes" / node / IMAGES

    def _save_images(self, node: str, drive: DriveT, images: Path) -> None:
        for name, image in drive.images:
            if image.dropped:
                sys.stderr.write(f"{node} needed the memory of the image {name}\n")
                continue
            try:
                copying.remove(images / name)
                copying.save(image.entries, images / name)
            except OSError as error:  # the verdict does not depend on an image
                sys.stderr.write(f"cannot write the image {name} of {node}: {error}\n")

    def _counts(self, node: str) -> DiskCounts:
        """Add up the counts of all the disks that *node* has had."""
        earlier = self._earlier_counts.get(node, DiskCounts())
        if node not in self._drives:
            return earlier
        pairs = zip(
            *map(msgspec.structs.astuple, (earlier, self._drives[node].counts())), strict=True
        )
        total = DiskCounts(*(old + new for old, new in pairs))
        return replace(total, unmodelled=tuple(dict.fromkeys(total.unmodelled)))


def serve(new_server: Callable[[], DiskServer[Any]]) -> int:
    """Run the disk process, and return its exit code."""
    # After Ctrl-C, the harness still needs the disks while it stops the nodes.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    try:
        server = new_server()
    except CommandRefused as error:
        _print_line(Response(error=str(error)))
        return 1
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit("the disk process was told to exit"))
    try:
        _print_line(Response())
        server.run()
    finally:
        for number in (signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, signal.SIG_IGN)
        is_complete = server.close()
    return 0 if is_complete else 1


def _print_line(response: Response) -> None:
    with suppress(BrokenPipeError):  # the harness has exited, which `run` is about to notice
        sys.stdout.buffer.write(msgspec.json.encode(response) + b"\n")
        sys.stdout.buffer.flush()
