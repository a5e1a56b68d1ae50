"""The disk process as a FUSE server.

The process must never use a path on one of its own disks, because it would wait for itself.
"""

from __future__ import annotations

import os
import signal
import sys
import time
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Final

from jepsen_lite.machine.disks import commands, copying
from jepsen_lite.machine.disks.boot import BootIds
from jepsen_lite.machine.disks.commands import Command, Response
from jepsen_lite.machine.disks.drive import Drive
from jepsen_lite.machine.disks.mounts import Mounts, way_in
from jepsen_lite.machine.disks.processes import sharing_mounts_with
from jepsen_lite.machine.disks.server import STDIN, DiskServer
from jepsen_lite.machine.proxy.server import CommandRefused
from jepsen_lite.plan import CrashModel
from jepsen_lite.support.folders import in_use

TICK_SECONDS: Final = 0.01
"""How often a stalled disk is checked. Otherwise, the process only wakes up for a request."""

KILL_SECONDS: Final = 5.0


class FuseServer(DiskServer[Drive]):
    """Mounts the disks. See `Mounts` for *beside*, and for why the constructor can fail."""

    def __init__(self, run_folder: Path, model: CrashModel, beside: int | None) -> None:
        self._mounts = Mounts(beside)
        super().__init__(run_folder, model)
        self._boot_ids = BootIds()
        self._locks: dict[str, ExitStack] = {}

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
                if descriptor != STDIN:  # the harness's process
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

    def _stop_nodes(self) -> None:
        _kill_users()  # before the abort, so that no node can react to the errors
        for drive in self._drives.values():
            drive.abort()
        deadline = time.monotonic() + KILL_SECONDS
        while _kill_users() and time.monotonic() < deadline:
            time.sleep(TICK_SECONDS)

    def _execute(self, command: Command) -> Response | None:
        match command:
            case commands.LosePower(node):
                self._boot(node)
                return super()._execute(command)
            case commands.Count():
                for node, drive in self._drives.items():
                    if drive.failure:
                        raise CommandRefused(f"{node} {drive.failure}")
                return super()._execute(command)
            case commands.SetTrouble(node, trouble):
                self._drive(node).set_trouble(trouble)
            case commands.FlipBit(node, seed):
                self._drive(node).mount()
                return Response(flipped=self._drive(node).disk.flip_bit(seed))
            case commands.Repair(node):
                self._drive(node).mount()
                self._drive(node).disk.repair()
            case _:
                return super()._execute(command)
        return None

    def _attach(self, node: str, directory: Path) -> tuple[str, ...]:
        real = self._mounts.outside(directory)
        disk = self._load(node, real, self._mounts.only_owner)
        drive = Drive(disk, directory, self._mounts, self._poller)
        drive.mount()
        self._drives[node], self._locks[node] = drive, ExitStack()
        self._locks[node].enter_context(in_use(real.parent))  # see `reclaim`
        copying.remove(real)
        real.symlink_to(way_in(os.getpid(), directory))
        if node not in self._earlier_counts:
            self._boot(node)
        return *self._mounts.nsenter, *self._boot_ids.nsenter(node)

    def _boot(self, node: str) -> None:
        try:
            self._boot_ids.boot(node)
        except CommandRefused as error:  # few programs read the ID, so the run is still of use
            sys.stderr.write(f"{node} keeps its boot ID: {error}\n")

    def _release(self, node: str, drive: Drive) -> None:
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
        self._save_images(node, drive, self._mounts.outside(self._images_of(node)))


def _kill_users() -> bool:
    """Send SIGKILL to every other process in our mount namespace. Return whether there was one."""
    users = sharing_mounts_with(os.getpid())
    for pid in users:
        with suppress(OSError):
            os.kill(pid, signal.SIGKILL)
    return bool(users)
