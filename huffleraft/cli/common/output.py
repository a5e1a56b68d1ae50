"""Command output: human-readable tables, JSON for programs, and progress messages.

Results are never coloured, so they look the same in a terminal and in a pipe.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from enum import StrEnum
from threading import Timer
from typing import Any, Final, TypeAlias

import click

from huffleraft.cli.common.option_types import EnumChoice
from huffleraft.system.standard_streams import ESCAPED


class Output(StrEnum):
    """The output format that `--output` selects."""

    TABLE = "table"
    JSON = "json"
    JSONL = "jsonl"
    """One JSON object per line. A list is printed as one line per item."""


output_option = click.option(
    "--output",
    "-o",
    type=EnumChoice(Output),
    default=Output.TABLE.value,
    help="The output format. jsonl prints one JSON object per line.",
)


def print_json(value: object) -> None:
    """Print *value* as JSON on one line. Bytes are encoded in base64."""
    print(json_text(value))


def json_text(value: object) -> str:
    """Encode *value* as JSON that is valid UTF-8 even if standard output uses a code page."""
    import msgspec  # imported here so that --help starts faster

    text = msgspec.json.encode(value).decode()
    is_utf8 = sys.stdout.encoding in {"utf-8", "UTF-8", None}
    return text if is_utf8 else text.encode("ascii", ESCAPED).decode()


def print_table(headings: Sequence[str], rows: Sequence[Sequence[object]]) -> None:
    """Print a table with each column as wide as its widest cell. None is shown as a dash."""
    lines = [list(headings), *([_cell(one) for one in row] for row in rows)]
    widths = [max(len(line[column]) for line in lines) for column in range(len(headings))]
    for line in lines:
        padded = (cell.ljust(width) for cell, width in zip(line, widths, strict=True))
        print("  ".join(padded).rstrip())


def print_members(
    document: Mapping[str, Any], headings: Sequence[str], output: Output, *, failure: str | None
) -> None:
    """Print a report that has one row per member in `document["members"]`.

    JSON output is the whole document, and JSONL output is one line per row. Table output has one
    column per item of *headings*. Each heading is a field name in upper case.

    The message *failure*, if given, is printed to standard error. JSON output omits the message, so
    the caller must also describe the failure in *document*.
    """
    if output is Output.JSON:
        print_json(document)
        return
    rows = document["members"]
    if output is Output.JSONL:
        for row in rows:
            print_json(row)
    else:
        print_table(headings, [[row[name.lower()] for name in headings] for row in rows])
    if failure is not None:
        print(f"huffleraft: {failure}", file=sys.stderr)


def print_fields(fields: Mapping[str, object]) -> None:
    """Print each name and its value on a line, in two aligned columns."""
    width = max(map(len, fields))
    for name, value in fields.items():
        print(f"{name:<{width}}  {_cell(value)}")


def _cell(value: object) -> str:
    """Format *value* for a table. Control characters are escaped, so a cell stays on one line."""
    if value is None:
        return "-"
    return ("yes" if value else "no") if isinstance(value, bool) else printable(str(value))


def printable(text: str) -> str:
    """Return *text* with line breaks and terminal control characters escaped."""
    return text if text.isprintable() else repr(text)[1:-1]


# Progress messages, which are shown only on a terminal.

ShowProgress: TypeAlias = Callable[[str], None]

_NOTICE_SECONDS: Final = 1.0
"""How long a request may take before the user is told that the command is still waiting."""


@contextmanager
def notice_if_slow(endpoints: object, seconds: float) -> Iterator[None]:
    """If the `with` block is slow, tell the user that *endpoints* have not responded yet.

    The notice is printed to standard error. Nothing is printed unless standard error is a terminal.
    """
    notice = f"no response yet from {endpoints}; trying for up to {seconds:g} s (Ctrl-C to stop)"
    timer = Timer(_NOTICE_SECONDS, print, [f"huffleraft: {notice}"], {"file": sys.stderr})
    timer.daemon = True
    if sys.stderr.isatty():
        timer.start()
    try:
        yield
    finally:
        timer.cancel()


@contextmanager
def progress(what: str) -> Iterator[ShowProgress]:
    """Show a spinner with the label *what* while the `with` block runs.

    Yield a function that sets the text shown next to the label. Nothing is shown unless standard
    error is a terminal.
    """
    if not sys.stderr.isatty():
        yield lambda _: None
        return
    from rich.console import Console  # imported here so that scripts start faster
    from rich.text import Text

    with Console(stderr=True).status(Text(what)) as status:
        yield lambda why: status.update(Text(f"{what}: {why}"))
