"""Make a program in another language look like a server class in Python."""

from __future__ import annotations

import re
import signal
import sys
from contextlib import AbstractContextManager
from itertools import groupby
from operator import attrgetter
from typing import Final

import msgspec

from huffleraft.lab.errors import BuildFailed
from huffleraft.lab.host import Effect, RecordingHost
from huffleraft.lab.interface import Host, Saved, Server, Snapshot
from huffleraft.lab.programs.folder import Folder
from huffleraft.lab.programs.process import Process
from huffleraft.lab.programs.responses import VERSION, Response, call_host, decode_response
from huffleraft.lab.programs.stacks import places_in_stack
from huffleraft.lab.programs.values import as_written
from huffleraft.lab.rules import NOT_WRITTEN, Broken, Hung, Rule
from huffleraft.lab.watchdog import HASTY_SECONDS, Place, polling

EVENT_SECONDS: Final = 3.0
SLOW_SECONDS: Final = 30.0
"""How long a program may take to start, or to collect the stack traces of an event."""

_CAUSE: Final = re.compile(
    r"^(?:fatal|panic|thread '|\S*(?:error|exception)\b|.*\bassertion .*failed).*",
    re.IGNORECASE | re.MULTILINE,
)
"""The line in which a runtime usually says why it exits."""


class Program:
    """The program in *folder*. Calling it starts a server. See `Process` for *is_attached*."""

    def __init__(self, folder: Folder, *, is_attached: bool = False) -> None:
        self.folder, self.design, self.membership = folder, folder.design, folder.membership
        self._is_attached = is_attached
        self._is_isolated = self._hangs = False
        self._processes: dict[int, Process] = {}
        """The process that all servers share has the key 0. An isolated server has its own."""
        self._awaited: tuple[Process, float, bool] | None = None

    def __call__(self, host: Host, saved: Saved) -> Server:
        """Start a server in the program, and return its proxy."""
        assert isinstance(host, RecordingHost)
        self._stop(host.id)
        seed = host.random.randrange(1, 1 << 31)
        self.handle(
            host,
            "start",
            peers=host.peers,
            voters=host.initial_voters,
            seed=seed,
            saved=as_written(saved),
        )
        return _Proxy(self, host)

    def begin_run(self, *, is_isolated: bool, hangs: bool) -> None:
        """Prepare for a run. If it *is_isolated*, each start gets a process of its own."""
        self._is_isolated, self._hangs = is_isolated, hangs
        for key in self._processes.keys() - {0}:
            self._stop(key)
        for process in self._processes.values():
            process.take_printed()

    def watching(self) -> AbstractContextManager[None]:
        """Return a context in which a process is stopped if its response is overdue."""

        def check(awaited: tuple[Process, float, bool], seconds: float) -> None:
            process, limit, wants_stack = awaited
            if seconds >= limit:
                process.interrupt(wants_stack=wants_stack)

        return polling(lambda: self._awaited, check)

    def kill(self) -> None:
        """Kill all processes. Any thread may call this."""
        for process in list(self._processes.values()):
            process.kill()

    def close(self) -> None:
        """Stop all processes."""
        for key in list(self._processes):
            self._stop(key)

    def _stop(self, key: int) -> None:
        if process := self._processes.pop(key, None):
            process.close()

    def handle(self, host: RecordingHost, event: str, **fields: object) -> bool:
        """Pass *event* to the server of *host*, record its effects, and return `accepted`."""
        key = host.id if self._is_isolated else 0
        try:
            if (process := self._processes.get(key)) is None:
                command = self.folder.locate(self.folder.run_command)
                process = Process(command, self.folder.path, is_attached=self._is_attached)
                self._processes[key] = process
                self._ask(process, host, "hello", {"protocol": VERSION})
            fields = {"server": host.id, "trace": host.is_detailed, **fields}
            response = self._ask(process, host, event, fields)
        except (Broken, BuildFailed):
            self._stop(key)  # Its next line may not be the next response.
            raise
        if (error := response.error) is not None:
            sentence = f"Your code on n{host.id} panicked or threw: {error[:500].strip()}"
            if error == "not written yet":
                sentence = f"n{host.id} {NOT_WRITTEN}."
            raise Broken(Rule.RETURNS, sentence, self._places(response.stack))
        self._record(host, response)
        return bool(response.accepted)

    def _ask(
        self, process: Process, host: RecordingHost, event: str, fields: dict[str, object]
    ) -> Response:
        number = process.events
        if self._hangs:
            usual = EVENT_SECONDS if host.is_detailed else HASTY_SECONDS
        else:
            usual = SLOW_SECONDS if host.is_detailed else EVENT_SECONDS
        self._awaited = (process, usual if number else SLOW_SECONDS, host.is_detailed)
        try:
            line = process.exchange(msgspec.json.encode({"id": number, "event": event, **fields}))
        finally:
            self._awaited = None
        if process.is_overdue or not line:
            raise self._explain_silence(process, host, event)
        if host.is_detailed:
            sys.stdout.write(process.take_printed())  # The world collects it for the diagram.
        return decode_response(line, number, event)

    def _explain_silence(self, process: Process, host: RecordingHost, event: str) -> Exception:
        code, printed = process.exit_code(), process.take_printed()
        how = "closed its stdout" if code is None else f"exited with code {code}"
        if code is not None and code < 0:
            how = f"was killed by signal {-code} ({signal.strsignal(-code)})"
        if event == "hello":
            sentence = f"Your program {how} before it responded to hello."
            if process.is_overdue:
                sentence = (
                    f"Your program did not respond to hello within {SLOW_SECONDS:g} s. It must "
                    "read one line at a time, end each response with a line break, and flush."
                )
            return BuildFailed(f"{process.printed_in_time}{printed}\n{sentence}".lstrip())
        if host.is_detailed:
            sys.stdout.write(process.printed_in_time if process.is_overdue else printed)
        if process.is_overdue:
            return Hung(host.id, self._places(printed))
        cause = "".join(f": {line.strip()[:300]}" for line in _CAUSE.findall(printed)[-1:])
        sentence = f"Your program {how} while n{host.id} was running{cause or '.'}"
        return Broken(Rule.RETURNS, sentence, self._places(printed))

    def _record(self, host: RecordingHost, response: Response) -> None:
        for call in response.effects or ():
            host.places = self._places(call.stack) if call.stack else ()
            try:
                call_host(host, call)
            except (ValueError, msgspec.DecodeError) as error:
                sentence = f"Your code on n{host.id} made a malformed call of its host: {error}."
                raise Broken(Rule.RETURNS, sentence, host.places) from None
        if len({one.method for one in host.effects}) < len(host.effects):
            host.effects = _in_order(host.effects)

    def _places(self, stack: str | None) -> tuple[Place, ...]:
        return places_in_stack(stack, *self.folder.source_folders()) if stack else ()


def _in_order(effects: list[Effect]) -> list[Effect]:
    """Sort what a loop over a hash map may have shuffled, so that a failure reads the same."""
    ordered: list[Effect] = []
    for method, group in groupby(effects, attrgetter("method")):
        is_free = method in {"send", "set_timer", "cancel_timer", "reply", "serve_read"}
        ordered += sorted(group, key=lambda one: is_free and one.arguments[0])
    return ordered


class _Proxy:
    def __init__(self, program: Program, host: RecordingHost) -> None:
        self._program, self._host = program, host

    def on_timeout(self, timer: str) -> None:
        self._program.handle(self._host, "timeout", timer=timer)

    def on_message(self, sender: int, message: object) -> None:
        self._program.handle(self._host, "message", sender=sender, message=as_written(message))

    def on_command(self, command: str) -> bool:
        return self._program.handle(self._host, "command", command=command)

    def on_snapshot(self, snapshot: Snapshot) -> None:
        self._program.handle(self._host, "snapshot", snapshot=snapshot)

    def on_read(self, read: int) -> bool:
        return self._program.handle(self._host, "read", read=read)

    def on_change(self, voters: tuple[int, ...]) -> bool:
        return self._program.handle(self._host, "change", voters=voters)
