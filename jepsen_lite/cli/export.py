"""`jepsen-lite export`: print a history as EDN, so that Knossos or Elle can check it too."""

import os
import sys
from itertools import islice
from pathlib import Path

import click

from jepsen_lite.cli.check import explained, no_garbage_collection, resolve_history
from jepsen_lite.support.exits import UsageError

_LINES_AT_ONCE = 1_000
"""Standard output is flushed by each `print`, which costs more than formatting a line."""


@click.command()
@click.argument("path", type=click.Path(path_type=Path), help="A history file, or a run folder.")
@click.option("--key", help="Export only the operations on this key, as Knossos requires.")
def export(path: Path, key: str | None) -> int:
    """Print a history as EDN, for Jepsen, Knossos or Elle."""
    from jepsen_lite.checkers.keys import has_keyed_values, with_keys_from_values  # noqa: PLC0415
    from jepsen_lite.history import read_history  # noqa: PLC0415
    from jepsen_lite.history.export import edn_lines  # noqa: PLC0415
    from jepsen_lite.history.models import FREE_FORM  # noqa: PLC0415

    path = resolve_history(path)
    if os.path.isdir(path):  # noqa: PTH112  # Path.is_dir raises if the name is too long
        path /= "history.jsonl"
    with no_garbage_collection(), explained(path, "a history"):
        history = read_history(path, FREE_FORM)
        if has_keyed_values(history):
            history = with_keys_from_values(history)
    for warning in history.warnings:
        print(f"warning: {warning}", file=sys.stderr)
    lines, exported = edn_lines(history, key), False
    while block := "\n".join(islice(lines, _LINES_AT_ONCE)):
        print(block)
        exported = True
    if not exported:
        on_key = "" if key is None else f" on the key {key!a}"
        raise UsageError(f"{str(path)!a} has no operations{on_key}")
    return 0
