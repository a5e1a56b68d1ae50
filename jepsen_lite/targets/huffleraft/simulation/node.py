"""A simulated node, which the harness starts, pauses and kills just like a real process."""

from __future__ import annotations

import asyncio
import itertools
import logging
import signal
import sys
from collections.abc import Coroutine
from contextvars import Context, copy_context
from dataclasses import replace
from functools import cache, partial
from http import HTTPStatus
from typing import Any, ClassVar, Final, Self

import msgspec

from huffleraft.cli.serve.commands import serve
from huffleraft.cli.serve.log_lines import LineFormatter
from huffleraft.cli.serve.node import open_node
from huffleraft.cli.serve.options import ServeOptions
from huffleraft.errors import HuffleraftError
from huffleraft.node.settings import NodeSettings
from jepsen_lite.targets.huffleraft.clients.connection import Broken, NoConnection
from jepsen_lite.targets.huffleraft.clients.http_api import HttpResponse
from jepsen_lite.targets.huffleraft.cluster.process import NodeProcess
from jepsen_lite.targets.huffleraft.simulation.disk import SimulatedDisk
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE, Incarnation
from jepsen_lite.targets.huffleraft.simulation.machine_clock import START_TIME, MachineClock
from jepsen_lite.targets.huffleraft.simulation.rare_events import RareEvents
from jepsen_lite.targets.huffleraft.simulation.system import Clock

_PIDS: Final = itertools.count(1)
_DRIFT: Final = NodeSettings().clock_drift


class SimulatedNode(NodeProcess):
    """Runs a complete node inside this process, on an in-memory disk that survives restarts."""

    rare_events: ClassVar = RareEvents()

    def __init__(self, *arguments: Any, **keywords: Any) -> None:
        super().__init__(*arguments, **keywords)
        self.clock = MachineClock(_DRIFT)
        self._disk = SimulatedDisk()
        self._incarnation = Incarnation(self.node, 0, self.clock)
        self._harness_context = copy_context()
        """The harness's context. Code in it sees the reference time instead of a node's clock."""
        self._end: asyncio.Future[int] | None = None
        self._stop_requested = asyncio.Event()

    async def _launch(self, ready: asyncio.Future[None]) -> Coroutine[Any, Any, None]:
        loop = asyncio.get_running_loop()
        # If the node was killed, it had no chance to release the lock on its disk.
        self._disk.locked = False
        self._disk.is_starting = True
        self._incarnation = Incarnation(self.node, self._disk.boot + 1, self.clock, self.log)
        # In an empty context, the timer reads the run's clock instead of the node's.
        self._incarnation.on_output = partial(Context().run, self._timer.mark)
        self._incarnation.context().run(self._disk.reset_faults)  # the disk uses the node's clock
        self._stop_requested = asyncio.Event()
        end = self._end = loop.create_future()
        running = self._run(ready, end, self._stop_requested)
        self._task = loop.create_task(running, context=self._incarnation.context())
        """The task that runs the node.

        Without this reference, the garbage collector would run the cleanup code of a killed node.
        """
        self._on_started(next(_PIDS), None)
        return self._follow(end, ready)

    async def _follow(self, end: asyncio.Future[int], ready: asyncio.Future[None]) -> None:
        self._on_exit(await end, ready)

    async def _run(
        self, ready: asyncio.Future[None], end: asyncio.Future[int], stop: asyncio.Event
    ) -> None:
        """Run the node as `huffleraft serve` does, and set *end* to its exit code."""
        status = 0
        try:
            options, observe = (
                parse_serve_options(self.command(self.data_dir)),
                self.rare_events.observe,
            )
            async with open_node(options, self._disk, observe) as store:
                self._disk.is_starting = False
                self._incarnation.api = store.local_api
                self._harness_context.run(self._on_ready, store.address, store.boot, ready)
                await stop.wait()
        except HuffleraftError as error:
            logging.getLogger("huffleraft").warning("%s", error)
            status = error.exit_code
        except Exception:
            # Behave like a crashed process: log a traceback for the `alive` check, and exit with 1.
            logging.getLogger("huffleraft").exception("the node crashed with an unexpected error")
            status = 1
        if not end.done():
            end.set_result(status)

    async def status(self, _connections: object, *, with_hash: bool) -> HttpResponse:
        """Return the node's status response directly, bypassing HTTP and the network.

        This saves much CPU, because status polls outnumber all client requests together.
        """
        incarnation = self._incarnation
        if incarnation.api is None or self._end is None:
            raise NoConnection("the node is not listening")
        request = asyncio.create_task(
            incarnation.api.status(hash=with_hash), context=incarnation.context()
        )
        try:
            await asyncio.wait((request, self._end), return_when=asyncio.FIRST_COMPLETED)
            if not request.done():
                raise Broken("the node exited before it responded")
            return HttpResponse(HTTPStatus.OK, {}, msgspec.json.encode(request.result()))
        except HuffleraftError as error:
            raise Broken(str(error)) from error
        finally:
            request.cancel()

    @property
    def has_data(self) -> bool:
        """Whether the node has initialized its disk."""
        return self._disk.identity is not None

    def break_disk(self) -> None:
        """Make the node's disk fail with I/O errors."""
        super().break_disk()
        self._disk.failure = "input/output error"

    def mend_disk(self) -> None:
        """Undo `break_disk`."""
        super().mend_disk()
        self._disk.failure = None

    def heal_disk(self) -> None:
        """End all disk faults for the rest of the run, including on nodes that join later."""
        SimulatedDisk.faults_disabled = True
        self.mend_disk()
        self._disk.reset_faults()

    def _copy_data(self, copy: Self) -> None:
        copy._disk = replace(self._disk)

    def _signal(self, number: signal.Signals) -> None:
        incarnation, end = self._incarnation, self._end
        match number:
            case signal.SIGKILL:
                if self._disk.staged is not None:
                    self.rare_events.record_interrupted_install()
                incarnation.kill()
                if end is not None and not end.done():
                    end.set_result(-number)
            case signal.SIGSTOP:
                incarnation.pause()
            case signal.SIGCONT:
                incarnation.resume()
            case signal.SIGTERM:
                self._stop_requested.set()
            case _:
                raise ValueError(f"a simulated node cannot handle the signal {number!r}")

    def _is_stopped(self) -> bool:
        return not self._incarnation.is_running


@cache
def parse_serve_options(command: tuple[str, ...]) -> ServeOptions:
    """Parse a `huffleraft serve` command line into its options."""
    arguments = command[command.index("serve") + 1 :]
    with serve.make_context("serve", list(arguments)) as context:
        options: ServeOptions = serve.build_options(context)
    return options


class NodeLogs(logging.Handler):
    """Writes a node's log records to its standard error.

    Timestamps come from the simulation's reference clock, not from the node's own clock.
    """

    def __init__(self, clock: Clock) -> None:
        super().__init__()
        self._clock = clock

    def emit(self, record: logging.LogRecord) -> None:
        """Write *record* if a node logged it. Records from the harness and clients are dropped."""
        if (incarnation := NODE.get()) is not None:
            record.created = START_TIME + self._clock.seconds
            record.msecs = record.created % 1 * 1000
            sys.stderr.write(LineFormatter(incarnation.node).format(record) + "\n")
