"""`huffleraft dev`: runs a whole cluster in one terminal, for trying things out.

Each node is a real process, started with the command line that a user would type, so anything that
works here also works in a deployment. This process only supervises the nodes. It merges their logs,
prints example commands, reports a node that dies, and stops the nodes on exit.

All events, from log lines to Ctrl-C, go through one queue and are handled in order by one loop.
"""

from __future__ import annotations

import os
import re
import shlex
import signal
import sys
import tempfile
from contextlib import ExitStack, aclosing
from dataclasses import dataclass
from enum import Enum, auto
from pathlib import Path
from typing import TYPE_CHECKING, TypeAlias, assert_never

import anyio
from rich.console import Console
from rich.text import Text

from huffleraft.cli.dev.layout import Layout, lay_out
from huffleraft.cli.dev.process import Exited, NodeProcess, ProcessEvent, Ready, Wrote
from huffleraft.cli.serve.log_lines import LogLine, parse_log_line
from huffleraft.client.messages import Request
from huffleraft.client.retries import Send
from huffleraft.node import wire
from huffleraft.node.classes.loading import class_named
from huffleraft.node.classes.methods import Method, methods_of

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Mapping, Sequence

    from anyio.streams.memory import MemoryObjectReceiveStream, MemoryObjectSendStream

STOP_SECONDS = 8.0
"""How long nodes get to shut down before they are killed. A node should need at most 5 s."""

LEADER_SECONDS = 20.0
"""How long to wait for a leader before printing the example commands anyway."""

_ROUTINE = re.compile(
    r"connection from \S+, boot .*|no link to .*: it cannot be reached|opening .* with SQLite \S+"
)
"""Matches routine start-up messages, which are hidden unless `--log-level debug` is given."""

NodeOptions: TypeAlias = "Mapping[str, str | int]"
"""The flags to pass to every node, with their values. A flag whose value is False is omitted."""

_COLOURS = ("cyan", "magenta", "green", "yellow", "blue")
_LEVELS = {"DEBUG": "dim", "WARNING": "yellow", "ERROR": "red", "CRITICAL": "bold red"}


@dataclass(frozen=True, slots=True)
class Signalled:
    """This process received a signal that asks it to stop."""

    signum: int


class Milestone(Enum):
    """An event from a background task: the cluster is ready, or a timeout has expired."""

    SERVING = auto()
    """A node is ready to serve requests, so the example commands will work."""
    NO_LEADER = auto()
    """No node became ready within `LEADER_SECONDS`."""
    STOP_OVERDUE = auto()
    """Some nodes are still running `STOP_SECONDS` after they were asked to stop."""


Event: TypeAlias = ProcessEvent | Signalled | Milestone


def _to_arguments(option: str, value: str | int) -> tuple[str, ...]:
    """Return the command-line arguments that set *option* to *value*."""
    if isinstance(value, bool):
        return (option,) if value else ()
    return option, str(value)


def run(
    nodes: int | None,
    data_dir: Path | None,
    first_port: int,
    node_options: NodeOptions,
    *,
    secure: bool = False,
) -> int:
    """Run a cluster until it is stopped, and return the exit code.

    A new cluster gets the first free block of ports at or after *first_port*, and uses TLS if
    *secure* is true. Every node is started with *node_options*. Raise HuffleraftError if the
    cluster cannot be set up.
    """
    with ExitStack() as stack:
        if data_dir is None:
            temporary = tempfile.TemporaryDirectory(prefix="huffleraft-dev-")
            data_dir = Path(stack.enter_context(temporary))
        layout = lay_out(nodes, data_dir, first_port)
        if secure:
            layout.make_certificates()
        return anyio.run(_Cluster(layout, node_options).run)


def node_command(layout: Layout, node_id: str, *options: str) -> list[str]:
    """Return the command line that starts or restarts the node *node_id*."""
    tls = layout.tls_files(node_id)
    certified: tuple[object, ...] = ()
    if tls is not None:
        certified = ("--tls-ca", tls.authority, "--tls-cert", tls.certificate, "--tls-key", tls.key)
    return [
        *(sys.executable, "-m", "huffleraft", "serve"),
        *("--id", node_id, "--listen", layout.addresses[node_id]),
        *("--data-dir", str(layout.data_dir / node_id), "--bootstrap", layout.bootstrap),
        *(["--create"] if len(layout.addresses) == 1 else []),
        *map(str, certified),
        *options,
    ]


class _Cluster:
    """Supervises the node processes of one cluster."""

    def __init__(self, layout: Layout, node_options: NodeOptions) -> None:
        self._layout = layout
        self._sender: MemoryObjectSendStream[Event]
        self._events: MemoryObjectReceiveStream[Event]
        self._sender, self._events = anyio.create_memory_object_stream[Event](1024)
        options = [
            word for name, value in node_options.items() for word in _to_arguments(name, value)
        ]
        self._processes = {
            node_id: NodeProcess(node_id, node_command(layout, node_id, *options), self._sender)
            for node_id in layout.addresses
        }
        machine = node_options.get("--machine")
        methods = None if machine is None else methods_of(class_named(str(machine)))
        verbose = node_options["--log-level"] == "debug"
        self._screen = _Screen(layout, methods, verbose=verbose)
        self._ready: set[str] = set()
        self._running = set(self._processes)
        self._stopping = False
        self._exit_code = 0

    async def run(self) -> int:
        """Run until every node has exited, and return the exit code for `dev`."""
        wanted = [signal.SIGINT, signal.SIGTERM, *([signal.SIGHUP] if os.name == "posix" else [])]
        self._screen.print_start()
        with self._sender, self._events, anyio.open_signal_receiver(*wanted) as signals:
            async with anyio.create_task_group() as tasks:
                tasks.start_soon(self._forward_signals, signals)
                for process in self._processes.values():
                    tasks.start_soon(process.run)
                async for event in self._events:
                    self._handle(event, tasks)
                    if not self._running:
                        break
                tasks.cancel_scope.cancel()
        self._screen.print_message("all nodes have stopped")
        return self._exit_code

    async def _forward_signals(self, signals: AsyncIterator[signal.Signals]) -> None:
        async for signum in signals:
            await self._sender.send(Signalled(signum))

    def _handle(self, event: Event, tasks: anyio.abc.TaskGroup) -> None:
        match event:
            case Wrote(node_id, line):
                self._screen.show(node_id, line)
            case Ready(node_id, pid):
                self._ready.add(node_id)
                where = self._layout.addresses[node_id]
                self._screen.print_message(f"{node_id} is listening at {where}, process {pid}")
                if len(self._ready) == len(self._processes):
                    tasks.start_soon(self._await_leader)
            case Milestone.SERVING | Milestone.NO_LEADER:
                if not self._stopping:
                    self._screen.print_examples(serving=event is Milestone.SERVING)
            case Exited():
                self._handle_exit(event, tasks)
            case Signalled(signum):
                self._handle_signal(signum, tasks)
            case Milestone.STOP_OVERDUE:
                self._kill_all(f"still running after {STOP_SECONDS:g} s")
            case unreachable:
                assert_never(unreachable)

    def _handle_exit(self, exited: Exited, tasks: anyio.abc.TaskGroup) -> None:
        self._running.discard(exited.node_id)
        if self._stopping:
            return
        self._screen.print_death(exited, self._processes[exited.node_id].command)
        if exited.node_id not in self._ready:  # a node failed to start, so stop the others
            self._exit_code = exited.status if exited.status > 0 else 1
            self._stop(tasks)
        elif not self._running:
            self._exit_code = 1

    def _handle_signal(self, signum: int, tasks: anyio.abc.TaskGroup) -> None:
        if self._stopping:
            self._exit_code = 128 + signum
            self._kill_all("stopping immediately")
        else:
            self._screen.print_shutdown()
            self._stop(tasks)

    def _stop(self, tasks: anyio.abc.TaskGroup) -> None:
        self._stopping = True
        for process in self._processes.values():
            process.terminate()
        tasks.start_soon(self._send_after, STOP_SECONDS, Milestone.STOP_OVERDUE)

    def _kill_all(self, why: str) -> None:
        self._screen.print_message(f"{why}: killing {', '.join(sorted(self._running))}")
        for process in self._processes.values():
            process.kill()

    async def _send_after(self, seconds: float, milestone: Milestone) -> None:
        await anyio.sleep(seconds)
        await self._sender.send(milestone)

    async def _await_leader(self) -> None:
        """Poll the nodes until one is ready to serve or time runs out, then tell the main loop."""
        # imported here so that the nodes start sooner
        from huffleraft.client.async_transport import Http

        ready = Request("GET", wire.READYZ, timed=False)
        async with aclosing(Http(self._layout.tls_files())) as http:
            with anyio.move_on_after(LEADER_SECONDS):
                while True:
                    for address in self._layout.addresses.values():
                        if (await http.ask(Send(address, ready, 1.0))).attempt.status == 200:
                            await self._sender.send(Milestone.SERVING)
                            return
                    await anyio.sleep(0.1)
        await self._sender.send(Milestone.NO_LEADER)


# Each example is a pair: (curl options, URL path). The base64 strings encode "hello" and "goodbye".
_KEY_EXAMPLES = (
    ("-L -X PUT --data-binary hello ", f"{wire.KEY}greeting"),
    ("-L ", f"{wire.KEY}greeting"),
    ("""-L -d '{"old": "aGVsbG8=", "new": "Z29vZGJ5ZQ=="}' """, f"{wire.CAS}greeting"),
    ("-L -X DELETE ", f"{wire.KEY}greeting"),
)


def _method_example(method: Method) -> tuple[str, str]:
    return f"-L -d '[{', '.join(method.parameters).upper()}]' ", wire.CALL + method.name


class _Screen:
    """Prints the messages of `dev` and the nodes' log lines, each labelled with its node's name."""

    def __init__(
        self, layout: Layout, methods: Mapping[str, Method] | None, *, verbose: bool
    ) -> None:
        self._layout = layout
        self._methods = methods
        """The methods of the replicated class, or None for the key-value store."""
        self._verbose = verbose
        self._is_stopping = False
        self._console = Console(highlight=False, markup=False, soft_wrap=True)
        self._width = max(len(node_id) for node_id in layout.addresses)
        self._colours = {
            node_id: _COLOURS[number % len(_COLOURS)]
            for number, node_id in enumerate(layout.addresses)
        }

    def show(self, node_id: str, line: str) -> None:
        """Print one line of a node's log, unless it is a routine message."""
        parts = parse_log_line(line)
        if parts is not None and parts.level == "INFO" and self._is_noise(parts.message):
            return
        name = Text(f"{node_id:<{self._width}} | ", style=self._colours[node_id])
        self._console.print(name + self._coloured(line, parts))

    def _is_noise(self, message: str) -> bool:
        return not self._verbose and (self._is_stopping or _ROUTINE.fullmatch(message) is not None)

    def _coloured(self, line: str, parts: LogLine | None) -> Text:
        if parts is None:
            return Text(line)
        text = Text().append(parts.when.partition("T")[2].removesuffix("Z") + " ", style="dim")
        text.append(f"{parts.level} ", style=_LEVELS.get(parts.level, "default"))
        return text.append(parts.message, style="default")

    def print_message(self, message: str) -> None:
        """Print a message from `dev` itself."""
        self._console.print(Text(f"dev: {message}", style="bold"))

    def print_shutdown(self) -> None:
        """Announce the shutdown.

        After this, INFO lines are hidden unless the log level is debug.
        """
        self._is_stopping = True
        self.print_message("stopping; press Ctrl-C again to stop immediately")

    def print_start(self) -> None:
        """Print the nodes' addresses and the data directory."""
        addresses = ", ".join(
            f"{node} at {where}" for node, where in self._layout.addresses.items()
        )
        self.print_message(f"starting {addresses}")
        self.print_message(f"the data is in {self._layout.data_dir}")

    def print_examples(self, *, serving: bool) -> None:
        """Print example commands that the user can paste into another terminal.

        For a replicated class, the examples use upper-case placeholders for method arguments.
        """
        nodes = list(self._layout.addresses.values())
        when = "the cluster is ready" if serving else "once the cluster has a leader"
        self.print_message(f"{when}: try these commands in another terminal, on any node")
        curl, scheme = "curl", self._layout.scheme
        if (tls := self._layout.tls_files()) is not None:
            shown = {"CA": tls.authority, "CERT": tls.certificate, "KEY": tls.key}
            variables = [
                f"HUFFLERAFT_TLS_{name}={shlex.quote(str(it))}" for name, it in shown.items()
            ]
            self._console.print(f"  export {' '.join(variables)}")
            curl += ' --cacert "$HUFFLERAFT_TLS_CA" --cert "$HUFFLERAFT_TLS_CERT"'
            curl += ' --key "$HUFFLERAFT_TLS_KEY"'
        examples = (
            _KEY_EXAMPLES if self._methods is None else map(_method_example, self._methods.values())
        )
        for number, (options, path) in enumerate((*examples, ("", wire.STATUS))):
            node = nodes[number % len(nodes)]
            self._console.print(f"  {curl} {options}{scheme}://{node}{path}")
        if tls is None:  # with TLS, a browser would need the certificates installed first
            self.print_message(f"in a browser: {scheme}://{nodes[0]}/")
        self.print_message("Ctrl-C stops the cluster")

    def print_death(self, exited: Exited, command: Sequence[str]) -> None:
        """Report that a node died, with its last log lines and the command that restarts it."""
        self._console.print(Text(f"dev: {exited.node_id} died ({exited})", style="bold red"))
        if exited.last_lines:
            self.print_message("its last lines:")
            for line in exited.last_lines:
                self._console.print(Text("     ") + self._coloured(line, parse_log_line(line)))
        self.print_message(f"to start it again: {shlex.join(command)}")
