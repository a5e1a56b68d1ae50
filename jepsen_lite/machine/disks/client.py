"""The harness's client for the disk process. Each command returns once it has been executed.

async with open_disks(run_folder, CrashModel.EXT4) as disks:
    await disks.attach("n1", directory)
    with watching_syncs(disks, "n1") as prepare:
        process = subprocess.Popen(disks.wrap("n1", command), preexec_fn=prepare)
    await disks.freeze(["n1"])
    process.kill()
    losses = await disks.lose_power("n1", seed, "fault-1")
"""

from __future__ import annotations

import asyncio
import os
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, asynccontextmanager, nullcontext, suppress
from functools import cache, partial
from pathlib import Path
from typing import Final

import msgspec
from msgspec.structs import replace

from jepsen_lite.machine.disks import commands
from jepsen_lite.machine.disks.commands import Command, Response
from jepsen_lite.machine.disks.global_syncs import watching_children
from jepsen_lite.machine.disks.mounts import show_siblings
from jepsen_lite.machine.disks.unseen import flush_mappings, is_written_outside
from jepsen_lite.machine.disks.values import DiskCounts, Entrance, FlippedBit, Losses, Trouble
from jepsen_lite.machine.namespaces.obstacles import fuse_device
from jepsen_lite.plan import CrashModel
from jepsen_lite.support.folders import reclaim

DISKS_LOG: Final = "disks.log"

RESPONSE_SECONDS: Final = 120.0
"""If the disk process takes longer to respond or to exit, it is considered hung."""

FLUSH_SECONDS: Final = 5.0
"""How long to wait for the pages that were changed through mmap. The rest are lost unlisted."""

_LINE_BYTES_MAX: Final = 1 << 24


class DisksUnavailable(RuntimeError):  # noqa: N818  # our style omits the Error suffix
    """This machine does not allow the disks. The message gives the reason and the remedy."""


class DisksFailed(RuntimeError):  # noqa: N818  # our style omits the Error suffix
    """The disk process exited, hung or rejected a command. The message says which."""


class _ProcessGone(DisksFailed):
    """The disk process exited, or hung and was killed."""


class Disks:
    """A running disk process. Create it with `open_disks`."""

    def __init__(
        self, process: asyncio.subprocess.Process, log: Path, beside: int | None, *, is_traced: bool
    ) -> None:
        self.pid = process.pid
        self.is_traced = is_traced
        """Whether the nodes are traced in real directories. These disks can only lose power."""
        self.missed_syncs: set[str] = set()
        """The nodes whose calls of `sync` or `syncfs` may not have reached their disks."""
        self._process = process
        self._log = log
        self._beside = beside
        self._counts: dict[str, DiskCounts] = {}
        self._tracer_failure = ""
        self._prefixes: dict[str, Sequence[str]] = {}
        self._directories: dict[str, Path] = {}
        self._attached_ns: dict[str, int] = {}
        self._leaks: dict[str, str] = {}
        self._lock = asyncio.Lock()
        self._number = 0

    async def attach(self, node: str, directory: Path) -> None:
        """Give *node* a disk whose durable content is what *directory* holds.

        From now on *directory* shows the disk, both to wrapped commands and to this process.
        """
        directory = _resolved(directory)
        self._directories.setdefault(node, directory)
        response = await self._command(commands.Attach(node, bytes(directory)))
        self._prefixes[node] = [os.fsdecode(word) for word in response.prefix]
        self._directories[node], self._attached_ns[node] = directory, time.time_ns()

    async def detach(self, node: str) -> None:
        """Turn the disk of *node*, which must be down, into a real directory again."""
        await self._command(commands.Detach(node))
        del self._directories[node]

    def wrap(self, node: str, command: Sequence[str]) -> list[str]:
        """Return a command that runs *command* in the directory of *node*, in the same process.

        *command* may already be wrapped by the network. It sees the files next to the directory
        that exist now.
        """
        directory, options = self._directories[node], [*self._prefixes[node]]
        if self.is_traced:
            return [*([] if self._tracer_failure else options), *command]
        show_siblings(self.pid, directory)
        if command[0] == options[0] and f"=/proc/{self._beside}/" in "".join(command[1:2]):
            # A process loses its privileges when nsenter executes it, so one call must do it all.
            end = command.index("--")
            options += [option for option in command[1:end] if option.startswith("--net=")]
            command = command[end + 1 :]
        return [*options, f"--wd={directory}", "--", *command]

    def entrance(self, node: str) -> Entrance | None:
        """Return how a forked process gets the disk of *node*, or None if the tracer is gone."""
        if not self.is_traced:
            show_siblings(self.pid, self._directories[node])
        prefix = tuple(map(os.fsencode, self._prefixes[node]))
        return None if self._tracer_failure else Entrance(prefix, self.is_traced)

    async def write_back(self) -> None:
        """Make everything that has been written to any disk durable."""
        await self.flush_mappings(self._directories)
        await self._command(commands.WriteBack())

    async def hold_syncs(self, node: str, after: int) -> None:
        """Complete *after* more syncs. Later ones wait for a power loss."""
        await self._command(commands.HoldSyncs(node, after))

    async def freeze(self, nodes: Iterable[str]) -> None:
        """Stop the disks of *nodes* at the same moment. Then send SIGKILL, and call `lose_power`.

        Do not wait for the processes in between, because they may be unable to exit until then.
        """
        nodes = tuple(nodes)
        if not self.is_traced:  # The tracer finds the stores once the nodes have exited.
            await self.flush_mappings(nodes)
        await self._command(commands.Freeze(nodes))

    async def lose_power(self, node: str, seed: int, image: str) -> Losses:
        """Apply the crash model to the disk of *node*, renew its boot ID, and return the losses.

        The files that remain are written to `nodes/NODE/images/IMAGE` when the disk is detached,
        if this is its first power loss or one of its last.
        """
        return (await self._command(commands.LosePower(node, seed, image))).losses

    async def set_trouble(self, node: str, trouble: Trouble | None) -> None:
        """Make the disk of *node* misbehave, or behave again if *trouble* is None."""
        await self._command(commands.SetTrouble(node, trouble))

    async def flip_bit(self, node: str, seed: int) -> FlippedBit | None:
        """Flip a bit in a file of *node*, which must be down. Return None if it has no data."""
        return (await self._command(commands.FlipBit(node, seed))).flipped

    async def repair(self, node: str) -> None:
        """Restore the flipped bits that *node* has not overwritten. It must be down."""
        await self._command(commands.Repair(node))

    async def counts(self) -> dict[str, DiskCounts]:
        """Return what each node has asked of its disk, including any earlier disks of that node."""
        response = await self._command(commands.Count())
        if self._tracer_failure:
            what = (f"lost its tracer ({self._tracer_failure})",)
            return {
                node: replace(self._counts.get(node, DiskCounts()), unmodelled=what)
                for node in self._prefixes
            }
        if any(response.symlinks.values()):
            await asyncio.to_thread(self._find_leaks, response.symlinks)
        counts = self._counts = response.counts
        for node, leak in self._leaks.items():
            counts[node] = replace(counts[node], unmodelled=(*counts[node].unmodelled, leak))
        return counts

    def _find_leaks(self, symlinks: Mapping[str, Iterable[tuple[bytes, bytes]]]) -> None:
        """Note each node that has written through a symlink to a place that cannot lose power."""
        for node, directory in tuple(self._directories.items()):
            for path, target in () if node in self._leaks else symlinks.get(node, ()):
                place = (directory / os.fsdecode(path)).parent / os.fsdecode(target)
                if is_written_outside(directory, place, self._attached_ns[node]):
                    name = path.decode(errors="backslashreplace")
                    self._leaks[node] = f"wrote outside its disk, through the symlink {name}"
                    break

    async def flush_mappings(self, nodes: Iterable[str]) -> None:
        """Pass what *nodes* have changed through mmap on to their disks, without syncing it."""
        if self.is_traced:
            await self._command(commands.CollectStores())
            return
        directories = [self._directories[node] for node in nodes if node in self._directories]
        with suppress(TimeoutError):
            async with asyncio.timeout(FLUSH_SECONDS):
                await asyncio.to_thread(flush_mappings, directories)

    async def _command(self, command: Command) -> Response:
        """Execute *command*. Once the tracer is gone, do nothing, and let `counts` report that."""
        async with self._lock:
            self._send(command)
            try:
                return await self._response()
            except _ProcessGone as error:
                if not self.is_traced:
                    raise
                self._tracer_failure = self._tracer_failure or str(error)
                return Response()

    def _send(self, command: Command) -> None:
        assert self._process.stdin is not None
        self._number += 1
        if not self._process.stdin.is_closing():
            self._process.stdin.write(msgspec.json.encode(command) + b"\n")

    async def _response(self) -> Response:
        """Return the response to the latest command, and skip those to cancelled commands."""
        assert self._process.stdout is not None
        try:
            async with asyncio.timeout(RESPONSE_SECONDS):
                while line := await self._process.stdout.readline():
                    response = msgspec.json.decode(line, type=Response)
                    if response.number < self._number:
                        continue
                    if response.error is not None:
                        raise DisksFailed(response.error)
                    return response
        except TimeoutError as error:
            self._process.kill()  # this releases everyone who waits for a disk
            why = f"the disk process did not respond within {RESPONSE_SECONDS:g} s"
            raise _ProcessGone(why) from error
        raise self._failure("has exited")

    async def _require_working(self) -> None:
        """Raise DisksFailed if the process is gone, or if a disk has lost its connection."""
        await self._command(commands.Count())
        if self._tracer_failure:
            raise DisksFailed(self._tracer_failure)

    async def _start(self) -> None:
        try:
            await self._response()
        except DisksFailed as error:
            raise DisksUnavailable(str(error)) from error

    async def _stop(self) -> None:
        """Tell the process to put the files back and to exit. Kill it if it does not."""
        assert self._process.stdin is not None
        self._send(commands.Exit())  # a forked child may keep the pipe open
        self._process.stdin.close()
        try:
            async with asyncio.timeout(RESPONSE_SECONDS):
                await self._process.wait()
        except TimeoutError:
            self._process.kill()
            await self._process.wait()
        for directory in self._directories.values():
            reclaim(directory)

    def _failure(self, what: str) -> DisksFailed:
        lines = []
        with suppress(OSError):
            lines = self._log.read_text(errors="replace").splitlines()
        return _ProcessGone(": ".join([f"the disk process {what}", *lines[-1:]]))


@asynccontextmanager
async def open_disks(
    run_folder: Path, model: CrashModel, *, beside: int | None = None, traced: bool | None = False
) -> AsyncIterator[Disks]:
    """Start the disk process. When the block exits, detach every disk and write the images.

    *beside* is the pid of the network's process. If *traced* is None, the nodes are traced where
    FUSE does not work. Raise DisksUnavailable if the disk process does not start, and DisksFailed
    if it could not write the files. If the disks have failed, that also replaces any error of the
    block, which is then likely to blame the wrong party.
    """
    if traced is None:
        traced = await asyncio.to_thread(why_unavailable) is not None
    options = [str(beside)] if beside and not traced else []
    log = run_folder / DISKS_LOG
    arguments = [str(_resolved(log).parent), model.value, *options]
    with log.open("ab") as errors:
        process = await asyncio.create_subprocess_exec(
            sys.executable,
            "-m",
            "jepsen_lite.machine.traced_disks" if traced else "jepsen_lite.machine.disks",
            *arguments,
            stdin=asyncio.subprocess.PIPE,
            stdout=asyncio.subprocess.PIPE,
            stderr=errors,
            limit=_LINE_BYTES_MAX,
            start_new_session=True,  # It must outlive the harness's process group, to clean up.
        )
    disks = Disks(process, log, beside, is_traced=traced)
    try:
        await disks._start()  # noqa: SLF001
        try:
            yield disks
        except Exception:
            await disks._require_working()  # noqa: SLF001
            raise
    finally:
        await disks._stop()  # noqa: SLF001
    if process.returncode and not traced:  # The files of traced nodes are always in place.
        raise disks._failure(f"exited with code {process.returncode}")  # noqa: SLF001


def watching_syncs(
    disks: Disks | None, node: str
) -> AbstractContextManager[Callable[[], object] | None]:
    """Provide the `preexec_fn` without which the disk of *node* misses `sync` and `syncfs`."""
    if disks is None or disks.is_traced:
        return nullcontext()
    directory = disks._directories[node]  # noqa: SLF001
    return watching_children(directory, partial(disks.missed_syncs.add, node))


def _resolved(path: Path) -> Path:
    """Resolve all but the last component of *path*."""
    return path.parent.resolve() / path.name


def why_unavailable() -> str | None:
    """Return why this machine does not allow FUSE disks, with the remedy, or None if it does."""
    return _why_unavailable(fuse_device())


def why_untraceable() -> str | None:
    """Do the same for the disks of traced nodes."""
    return _why_unavailable(None, traced=True)


@cache
def _why_unavailable(_device: str | None, *, traced: bool = False) -> str | None:
    with ThreadPoolExecutor(1) as thread:  # the calling thread may have an event loop already
        return thread.submit(asyncio.run, _try_disk(traced=traced)).result()


async def _try_disk(*, traced: bool) -> str | None:
    """Write a file to a disk as a node would, and read it as a target would."""
    failure = "cannot trace a node" if traced else "cannot use a mounted disk"
    try:
        with tempfile.TemporaryDirectory() as name:
            directory = Path(name, "data")
            async with open_disks(Path(name), CrashModel.EXT4, traced=traced) as disks:
                await disks.attach("n1", directory)
                process = await asyncio.create_subprocess_exec(
                    *disks.wrap("n1", ["/bin/sh", "-c", "echo > file"]),
                    stdin=asyncio.subprocess.DEVNULL,
                    stderr=asyncio.subprocess.PIPE,
                )
                _, errors = await process.communicate()
                if process.returncode:
                    return f"{failure} ({errors.decode(errors='replace').strip()})."
                (directory / "file").read_bytes()
    except (DisksUnavailable, DisksFailed) as error:
        return str(error)
    except OSError as error:
        return f"{failure} ({error})."
    return None
