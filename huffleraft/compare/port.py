"""The port's program, as a function from a request to its effects."""

from __future__ import annotations

import shutil
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from huffleraft.compare.protocol import Request, parse_answer, request_line
from huffleraft.lab.errors import NoServer
from huffleraft.lab.programs.process import Process
from huffleraft.lab.watchdog import polling
from huffleraft.scripts.json_forms import Json

ANSWER_SECONDS: Final = 10
"""How long the program may take for one answer, including its start."""

PRINTED_LINES: Final = 20
"""How many of the last lines of the program's standard error a report shows."""


class NoAnswer(Exception):  # noqa: N818
    """The program cannot be judged, because it hangs or does not follow the protocol."""


class Crashed(Exception):  # noqa: N818
    """The program has exited instead of answering, although it has answered before."""


class Port:
    """Runs *command*, and starts it again when needed. Ask it only inside `running`."""

    def __init__(self, command: Sequence[str]) -> None:
        self.command = command
        self._process: Process | None = None
        self._awaited: Request | None = None
        self._has_answered = False

    @contextmanager
    def running(self) -> Iterator[None]:
        """Kill the program if an answer is overdue, and at the end of the block."""

        def check(_: Request, seconds: float) -> None:
            if seconds >= ANSWER_SECONDS and (process := self._process):
                process.interrupt(wants_stack=False)

        try:
            with polling(lambda: self._awaited, check):
                yield
        finally:
            self.stop()

    def stop(self) -> None:
        """Kill the program, so that the next request goes to a new process."""
        process, self._process = self._process, None
        if process:
            process.close()

    def ask(self, request: Request) -> list[Json]:
        """Return the port's effects for *request*, or raise `NoAnswer` or `Crashed`."""
        process = self._process = self._process or self._start()
        self._awaited = request
        line = process.exchange(asked := request_line(request))
        self._awaited = None
        effects = parse_answer(line)
        if effects is None or process.is_overdue:
            error = self._explain(process, line, len(asked))
            self.stop()
            raise error
        self._has_answered = True
        return effects

    def _start(self) -> Process:
        name, *arguments = self.command
        if (program := shutil.which(name)) is None:
            hint = f"; write ./{name} to run the file in this folder" * Path(name).is_file()
            hint = "" if Path(name).name != name else hint
            raise NoAnswer(f"{name!r} is not an executable file, nor a program on the PATH{hint}")
        try:
            return Process([program, *arguments], Path(), is_attached=False)
        except NoServer as error:
            raise NoAnswer(str(error)) from None

    def _explain(self, process: Process, line: bytes, length: int) -> NoAnswer | Crashed:
        if process.is_overdue:
            advice = "it must flush its output after each line, and be built beforehand"
            problem = f"the program did not answer within {ANSWER_SECONDS} s; {advice}"
            return NoAnswer(problem + _quoted(process.printed_in_time))
        if line:
            printed = line[:200].decode(errors="replace").rstrip("\r\n")
            advice = 'expected {"effects": [...]} on one line, and all else on standard error'
            return NoAnswer(f"the program printed {printed!r}; {advice}")
        code = process.exit_code()
        how = "closed its output" if code is None else f"exited with code {code}"
        printed = _quoted(process.take_printed())
        if self._has_answered:
            return Crashed(f"the program {how} at a request of {length:,} bytes{printed}")
        return NoAnswer(f"the program {how} before its first answer{printed}")


def _quoted(printed: str) -> str:
    lines = printed.strip().splitlines()[-PRINTED_LINES:]
    return "\n    ".join(["\nIts standard error ends with:", *lines]) if lines else ""
