"""The disk process, which serves the disks of all nodes in one thread.

It reads commands from standard input, and prints a response to each. When the harness has exited,
it kills the processes that still use the disks, writes the files to the real directories, and
exits. A killed harness therefore leaves nothing behind.

The process must never use a path on one of its own disks, because it would wait for itself.
"""

from __future__ import annotations

import errno
import os
import select
import signal
import sys
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final, assert_never

import msgspec
from msgspec.structs import replace

from jepsen_lite.machine.disks import commands, copying
from jepsen_lite.machine.disks.boot import BootIds
from jepsen_lite.machine.disks.commands import Command, Response
from jepsen_lite.machine.disks.drive import Drive
from jepsen_lite.machine.disks.mounts import Mounts, way_in
from jepsen_lite.machine.disks.processes import sharing_mounts_with
from jepsen_lite.machine.disks.values import DiskCounts
from jepsen_lite.machine.proxy.server import CommandRefused
from jepsen_lite.plan import CrashModel
from jepsen_lite.support.folders import IMAGES, in_use

TICK_SECONDS: Final = 0.01
"""How often a stalled disk is checked. Otherwise, the process only wakes up for a request."""

KILL_SECONDS: Final = 5.0

_STDIN: Final = 0
_DECODER: Final = msgspec.json.Decoder(Command)


class DiskServer:
    """The disks of the run in *run_folder*."""

    def __init__(self, run_folder: Path, model: CrashModel, mounts: Mounts) -> None:
        self._run_folder = run_folder
        self._model = model
        self._mounts = mounts
        self._boot_ids = BootIds()
        self._drives: dict[str, Drive] = {}
        self._earlier_counts: dict[str, DiskCounts] = {}
        self._poller = select.epoll()
        self._poller.register(_STDIN, select.EPOLLIN)
        with suppress(OSError, AttributeError):  # before Linux 5.3, we rely on the pipe
            self._poller.register(os.pidfd_open(os.getppid()), select.EPOLLIN)
        self._locks: dict[str, ExitStack] = {}
        self._is_running = True
        self._unread = b""
        self._number = 0

    def run(self) -> None:
        """Serve requests and commands until the harness exits, or asks us to exit."""
        by_device: dict[int | None, Drive] = {}
        next_tick: float | None = None
        while self._is_running:
            for descriptor, _ in self._poller.poll(None if next_tick is None else TICK_SECONDS, 16):
                if (drive := by_device.get(descriptor)) is not None:
                    if drive.serve() and next_tick is None:
                        next_tick = 0.0
                    continue
                if descriptor != _STDIN:  # the harness's process
                    return
                self._read_commands()
                by_device = {drive.device: drive for drive in self._drives.values()}
                next_tick = 0.0
                break  # the other events may be those of connections that are now closed
            if next_tick is not None and (now := time.monotonic()) >= next_tick:
                stalled = [drive for drive in self._drives.values() if drive.is_stalled]
                for drive in stalled:
                    drive.tick()
                next_tick = now + TICK_SECONDS if stalled else None

    def close(self) -> bool:
        """Kill the disks' users, and detach every disk. Return whether all files were written."""
        _kill_users()  # before the abort, so that no node can react to the errors
        for drive in self._drives.values():
            drive.abort()
        deadline = time.monotonic() + KILL_SECONDS
        while _kill_users() and time.monotonic() < deadline:
            time.sleep(TICK_SECONDS)
        is_complete = True
        for node in tuple(self._drives):
            try:
                self._detach(node)
            except OSError as error:
                sys.stderr.write(f"cannot write the files of {node}: {error}\n")
                is_complete = False
        return is_complete

    def _read_commands(self) -> None:
        data = os.read(_STDIN, 1 << 16)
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
                self._attach(node, Path(os.fsdecode(directory)))
                return Response(nsenter=self._boot_ids.nsenter(node))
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
                self._boot(node)
                return Response(losses=self._drive(node).lose_power(seed, image))
            case commands.SetTrouble(node, trouble):
                self._drive(node).set_trouble(trouble)
            case commands.FlipBit(node, seed):
                self._drive(node).mount()
                return Response(flipped=self._drive(node).disk.flip_bit(seed))
            case commands.Repair(node):
                self._drive(node).mount()
                self._drive(node).disk.repair()
            case commands.Count():
                nodes = tuple(self._earlier_counts | self._drives)
                counts = {node: self._counts(node) for node in nodes}
                links = {node: drive.symlinks() for node, drive in self._drives.items()}
                return Response(counts=counts, symlinks=links)
            case commands.Exit():
                self._is_running = False
            case _:
                assert_never(command)
        return None

    def _drive(self, node: str) -> Drive:
        if node not in self._drives:
            raise CommandRefused(f"{node} has no disk")
        return self._drives[node]

    def _attach(self, node: str, directory: Path) -> None:
        real = self._mounts.outside(directory)
        if node in self._drives:
            raise CommandRefused(f"{node} already has a disk")
        if real.is_symlink():
            raise CommandRefused(f"the directory of {node} is a symlink, but must be a directory")
        real.mkdir(parents=True, exist_ok=True)
        try:
            disk = copying.load(real, self._model, self._mounts.only_owner)
        except OSError as error:
            why = "they exceed its capacity" if error.errno == errno.ENOSPC else error.strerror
            raise CommandRefused(f"cannot copy the files of {node} to its disk: {why}") from error
        drive = Drive(disk, directory, self._mounts, self._poller)
        drive.mount()
        self._drives[node], self._locks[node] = drive, ExitStack()
        self._locks[node].enter_context(in_use(real.parent))  # see `reclaim`
        copying.remove(real)
        real.symlink_to(way_in(os.getpid(), directory))
        if node not in self._earlier_counts:
            self._boot(node)

    def _boot(self, node: str) -> None:
        try:
            self._boot_ids.boot(node)
        except CommandRefused as error:  # few programs read the ID, so the run is still of use
            sys.stderr.write(f"{node} keeps its boot ID: {error}\n")

    def _detach(self, node: str) -> None:
        drive = self._drive(node)
        self._earlier_counts[node] = self._counts(node)
        del self._drives[node]
        drive.abort()
        self._mounts.unmount(drive.directory)
        with self._locks.pop(node):
            self._save(node, drive)

    def _save(self, node: str, drive: Drive) -> None:
        real = self._mounts.outside(drive.directory)
        if not real.parent.is_dir():  # the run folder was deleted
            return
        copying.remove(real)
        copying.save(drive.disk.walk(), real)
        images = self._mounts.outside(self._run_folder / "nodes" / node / IMAGES)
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


def serve(run_folder: Path, model: CrashModel, beside: int | None) -> int:
    """Run the disk process, and return its exit code."""
    # After Ctrl-C, the harness still needs the disks while it stops the nodes.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    try:
        mounts = Mounts(beside)
    except CommandRefused as error:
        _print_line(Response(error=str(error)))
        return 1
    server = DiskServer(run_folder, model, mounts)
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: sys.exit("the disk process was told to exit"))
    try:
        _print_line(Response(nsenter=tuple(mounts.nsenter)))
        server.run()
    finally:
        for number in (signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, signal.SIG_IGN)
        is_complete = server.close()
    return 0 if is_complete else 1


def _kill_users() -> bool:
    """Send SIGKILL to every other process in our mount namespace. Return whether there was one."""
    users = sharing_mounts_with(os.getpid())
    for pid in users:
        with suppress(OSError):
            os.kill(pid, signal.SIGKILL)
    return bool(users)


def _print_line(response: Response) -> None:
    with suppress(BrokenPipeError):  # the harness has exited, which `run` is about to notice
        sys.stdout.buffer.write(msgspec.json.encode(response) + b"\n")
        sys.stdout.buffer.flush()
