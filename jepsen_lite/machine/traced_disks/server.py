"""The disk process as the tracer of all nodes. The kernel kills them if it dies."""

from __future__ import annotations

import os
import select
import signal
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

from jepsen_lite.machine.disks import commands
from jepsen_lite.machine.disks.commands import Command, Response
from jepsen_lite.machine.disks.server import STDIN, DiskServer
from jepsen_lite.machine.proxy.server import CommandRefused
from jepsen_lite.machine.traced_disks.drive import TracedDrive, file_time_ns
from jepsen_lite.machine.tracing.ptrace import WAIT_FOR_ALL
from jepsen_lite.machine.tracing.self_test import obstacle
from jepsen_lite.plan import CrashModel

if sys.platform != "win32":
    import resource

_POLL_SECONDS: Final = 0.001


class TracingServer(DiskServer[TracedDrive]):
    """Serves real directories. The constructor raises CommandRefused if tracing does not work."""

    def __init__(self, run_folder: Path, model: CrashModel) -> None:
        if why := obstacle(run_folder):
            raise CommandRefused(f"{why}.")
        super().__init__(run_folder, model)
        self._newborn: dict[int, int] = {}
        """The first stop of each thread that we have seen before its parent has announced it."""
        self._signals, writer = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        self._poller.register(self._signals, select.EPOLLIN)
        signal.signal(signal.SIGCHLD, lambda *_: None)
        signal.set_wakeup_fd(writer, warn_on_full_buffer=False)
        # A tracer that finishes restores the limit that it found, while the others still need it.
        _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))

    def run(self) -> None:
        """Serve the nodes and commands until the harness exits, or asks us to exit."""
        while self._is_running:
            for descriptor, _ in self._poller.poll(None, 16):
                if descriptor == self._signals:
                    os.read(descriptor, 1 << 16)
                    self._serve_threads()
                elif descriptor == STDIN:
                    self._read_commands()
                    break  # the other events may be those of listeners that are now closed
                elif not self._accept(descriptor):  # the harness's process
                    return

    def _accept(self, descriptor: int) -> bool:
        self._serve_threads()  # The node's earlier processes may have exited.
        for drive in self._drives.values():
            if drive.listener.fileno() == descriptor:
                drive.accept()
                return True
        return False

    def _serve_threads(self) -> None:
        """Give each thread that has stopped or exited one turn."""
        time_ns, reports = file_time_ns(), []
        with suppress(ChildProcessError):
            while (report := os.waitpid(-1, os.WNOHANG | WAIT_FOR_ALL))[0]:
                reports.append(report)
        for thread, status in reports:
            self._route(thread, status, time_ns)
        for thread, status in tuple(self._newborn.items()):
            self._route(thread, status, time_ns)

    def _route(self, thread: int, status: int, time_ns: int) -> None:
        self._newborn.pop(thread, None)
        for drive in self._drives.values():
            if thread in drive.threads:
                drive.handle(thread, status, time_ns)
                return
        if os.WIFSTOPPED(status):
            self._newborn[thread] = status

    def _execute(self, command: Command) -> Response | None:
        match command:
            case commands.LosePower(node):
                self._kill(self._drive(node))
            case commands.CollectStores():
                for drive in self._drives.values():
                    drive.collect_stores()
                return None
            case commands.WriteBack():
                for drive in self._drives.values():
                    drive.note_write_back()
            case _:
                pass
        return super()._execute(command)

    def _attach(self, node: str, directory: Path) -> tuple[str, ...]:
        drive = self._drives[node] = TracedDrive(self._load(node, directory, None), directory)
        self._poller.register(drive.listener, select.EPOLLIN)
        return drive.prefix

    def _release(self, node: str, drive: TracedDrive) -> None:
        drive.listener.close()
        if drive.directory.parent.is_dir():  # Otherwise, the run folder was deleted.
            self._save_images(node, drive, self._images_of(node))

    def _detach(self, node: str) -> None:
        self._kill(self._drive(node))
        super()._detach(node)

    def _stop_nodes(self) -> None:
        for drive in self._drives.values():
            drive.kill()

    def _kill(self, drive: TracedDrive) -> None:
        """Kill a node, and serve the others until it has exited."""
        while drive.threads:
            drive.kill()
            time.sleep(_POLL_SECONDS)
            self._serve_threads()
