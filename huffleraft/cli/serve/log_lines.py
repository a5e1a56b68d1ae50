"""The format of a node's log: one line per record on standard error, as text or JSON.

A text line is `time LEVEL node message`. It is coloured on a terminal, unless NO_COLOR is set, and
has the same fields either way. Only the command line configures logging; an embedded node leaves
that to its application.
"""

from __future__ import annotations

import json
import logging
import re
import sys
from collections.abc import Callable
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TypeAlias

from huffleraft.system.log_stream import unblock_stderr

_CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028\u2029]")
_LINE = re.compile(r"(\S+) (DEBUG|INFO|WARNING|ERROR|CRITICAL) (\S+) (.*)")
_STYLES = {
    "DEBUG": "dim",
    "INFO": "green",
    "WARNING": "yellow",
    "ERROR": "red",
    "CRITICAL": "bold red",
}

Paint: TypeAlias = Callable[[str, str], str]
"""A function that applies a rich style, such as "bold red", to a text."""


class LineFormatter(logging.Formatter):
    """Formats a log record as one line of text.

    Control characters are escaped, so that text quoted in a message cannot forge a log line.
    *node_id* appears in every line, and is `-` until the node knows its id.
    """

    def __init__(self, node_id: str, paint: Paint | None = None) -> None:
        super().__init__()
        self.node_id = node_id
        self._paint = paint

    def format(self, record: logging.LogRecord) -> str:
        """Return `2026-01-31T10:00:00.123Z INFO n1 message`, followed by any traceback."""
        when, level, node = _format_time(record), record.levelname, self.node_id
        message = _CONTROL.sub(lambda found: repr(found[0])[1:-1], record.getMessage())
        trace = "\n" + self.formatException(record.exc_info) if record.exc_info else ""
        if (paint := self._paint) is not None:
            when, node = paint(when, "dim"), paint(node, "bold")
            level = paint(f"{level:<7}", _STYLES.get(level, "default"))
        return f"{when} {level} {node} {message}{trace}"


class JsonFormatter(LineFormatter):
    """Formats a log record as a JSON object with time, level, logger, node, term and message."""

    term: Callable[[], int] | None = None
    """Returns the node's current term. It is None until the node is running."""

    def format(self, record: logging.LogRecord) -> str:
        """Return one line of JSON. A traceback, if there is one, is in the field `traceback`."""
        fields = {
            "time": _format_time(record),
            "level": record.levelname,
            "logger": record.name,
            "node": self.node_id,
            "term": self.term() if self.term is not None else None,
            "message": record.getMessage(),
        }
        if record.exc_info:
            fields["traceback"] = self.formatException(record.exc_info)
        return json.dumps(fields)


def _format_time(record: logging.LogRecord) -> str:
    """Return the time of *record* in UTC, to the millisecond."""
    moment = datetime.fromtimestamp(record.created, UTC)
    return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def paint_for_stderr() -> Paint | None:
    """Return a function that colours text for stderr, or None if stderr should have no colour."""
    if not sys.stderr.isatty():
        return None  # skip importing rich, so that a node started by a script starts faster
    from rich.console import Console
    from rich.style import Style

    console = Console(stderr=True)
    if console.color_system is None or console.no_color:
        return None
    return lambda text, style: Style.parse(style).render(text)


def configure_logging(level: str, node_id: str | None, *, as_json: bool = False) -> LineFormatter:
    """Send log records to standard error, and keep that stream from blocking the process.

    Huffleraft's records are logged at *level* and above, and those of other libraries at WARNING
    and above. Return the formatter, so that the caller can set the node id once it is known.
    """
    name = node_id or "-"
    formatter = JsonFormatter(name) if as_json else LineFormatter(name, paint_for_stderr())
    unblock_stderr(lambda count: formatter.format(_gap_record(count)))
    handler = logging.StreamHandler(sys.stderr)
    handler.setFormatter(formatter)
    logging.basicConfig(level=logging.WARNING, handlers=[handler], force=True)
    logging.getLogger("huffleraft").setLevel(level.upper())
    return formatter


def _gap_record(count: int) -> logging.LogRecord:
    message = "dropped %d log lines, because standard error was blocked or failed"
    return logging.LogRecord("huffleraft.serve", logging.WARNING, "", 0, message, (count,), None)


@dataclass(frozen=True, slots=True)
class LogLine:
    """The fields of a text log line. `dev` uses them to merge the logs of several nodes."""

    when: str
    level: str
    node_id: str
    message: str


def parse_log_line(line: str) -> LogLine | None:
    """Parse an uncoloured text log line. Return None for anything else, such as a traceback."""
    found = _LINE.fullmatch(line)
    return LogLine(found[1], found[2], found[3], found[4]) if found else None
