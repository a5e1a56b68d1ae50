"""Implements `kv get`, `put`, `delete`, `cas` and `list`, and helpers for all `kv` commands."""

from __future__ import annotations

import math
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from itertools import chain
from typing import Final

import click

from huffleraft.cli.common.exits import fail, with_advice
from huffleraft.cli.common.output import Output, json_text, notice_if_slow, printable
from huffleraft.cli.common.security import tls_files, token_file
from huffleraft.client import Mismatch, OperationFailed, Page, Patience, SyncClient
from huffleraft.errors import ConfigurationInvalid, InvalidKey, ValueTooLarge
from huffleraft.node.consistency import Consistency, Staleness, check_max_staleness
from huffleraft.node.kv.limits import VALUE_BYTES_MAX

_PAGE_KEYS: Final = 1_000
_SHOWN_CHARACTERS: Final = 60


def get(
    endpoints: str,
    timeout: float,
    key: str,
    consistency: Consistency,
    max_staleness: float | None,
    *,
    as_json: bool,
) -> None:
    """Write the value of *key* to standard output."""
    try:
        check_max_staleness(max_staleness, consistency)
    except ValueError as error:
        raise click.BadParameter(str(error)) from None
    with client_for(endpoints, timeout) as client, notice_if_slow(endpoints, timeout):
        read = client.get(key, consistency=consistency, max_staleness=max_staleness)
    if read.value is None:
        fail(1, f"there is no key {key!r}; `huffleraft kv list` shows the existing keys")
    if as_json:
        last_change = {"key": key, "version": read.version, "index": read.index}
        sys.stdout.write(_line({**last_change, "value": read.value}, read.staleness) + "\n")
        return
    sys.stdout.buffer.write(read.value)
    if sys.stdout.isatty() and not read.value.endswith(b"\n"):
        sys.stdout.buffer.write(b"\n")  # keep the shell prompt off the value's line


def put(endpoints: str, timeout: float, key: str, value: str) -> None:
    """Set *key* to *value*, or to standard input if *value* is "-"."""
    with client_for(endpoints, timeout) as client:
        given = read_value(value)
        with notice_if_slow(endpoints, timeout):
            client.set(key, given)


def delete(endpoints: str, timeout: float, key: str) -> None:
    """Delete *key*."""
    with client_for(endpoints, timeout) as client, notice_if_slow(endpoints, timeout):
        client.delete(key)


def cas(endpoints: str, timeout: float, key: str, old: str | None, value: str) -> None:
    """Set *key* to *value* if the current value is *old*.

    If *old* is None, the key must not exist.
    """
    with client_for(endpoints, timeout) as client:
        given = read_value(value)
        with notice_if_slow(endpoints, timeout):
            outcome = client.cas(key, None if old is None else os.fsencode(old), given)
    if isinstance(outcome, Mismatch):
        found = "does not exist" if outcome.current is None else "has a different value"
        fail(1, f"the comparison failed: {key!r} {found}, so nothing was changed")


@dataclass(frozen=True, slots=True)
class ListOptions:
    """The options of `kv list`."""

    prefix: str
    after: str
    limit: int | None
    values: bool
    consistency: Consistency


def list_keys(endpoints: str, timeout: float, wanted: ListOptions, output: Output) -> None:
    """Print the keys that match the options *wanted*.

    Each page is printed as soon as it arrives.
    """
    with client_for(endpoints, timeout) as client:
        pages = _pages(client, wanted)
        with notice_if_slow(endpoints, timeout):
            pages = chain([next(pages)], pages)
        if output is Output.TABLE:
            lines = _table(pages, values=wanted.values)
        else:
            lines = _json(pages) if output is Output.JSON else (f"{key}\n" for key in _keys(pages))
        for line in lines:
            sys.stdout.write(line)


def _pages(client: SyncClient, wanted: ListOptions) -> Iterator[Page]:
    left = math.inf if wanted.limit is None else wanted.limit
    after: str | None = wanted.after
    while after is not None and left > 0:
        page = client.page(
            wanted.prefix,
            after,
            limit=int(min(left, _PAGE_KEYS)),
            values=wanted.values,
            consistency=wanted.consistency,
        )
        yield page
        left -= len(page.keys)
        after = page.next


def _json(pages: Iterator[Page]) -> Iterator[str]:
    """Yield the text of a JSON array in chunks. Each key is on a line of its own."""
    lead = "[\n"
    for key in _keys(pages):
        yield lead + key
        lead = ",\n"
    yield "[]\n" if lead == "[\n" else "\n]\n"


def _keys(pages: Iterator[Page]) -> Iterator[str]:
    """Yield one JSON object for each key."""
    for page in pages:
        for one in page.keys:
            fields: dict[str, object] = {"key": one.key, "version": one.version, "index": one.index}
            if one.value is not None:
                fields["value"] = one.value
            yield _line(fields, page.staleness)


def _line(fields: dict[str, object], staleness: Staleness | None) -> str:
    """Encode a key's *fields* and its staleness, if any, as JSON. Bytes become base64."""
    if staleness is not None:
        fields |= {"last_contact": staleness.last_contact, "lag": staleness.lag}
    return json_text(fields)


def _table(pages: Iterator[Page], *, values: bool) -> Iterator[str]:
    """Yield the lines of a table of keys.

    Rows are printed as they arrive, so the width of the longest key is not known in advance. The
    KEY column therefore comes after the numeric columns, which have fixed widths.
    """
    yield f"{'VERSION':>10}  {'INDEX':>12}  KEY" + ("  VALUE\n" if values else "\n")
    for page in pages:
        for one in page.keys:
            value = "" if one.value is None else "  " + preview(one.value)
            yield f"{one.version:>10}  {one.index:>12}  {printable(one.key)}{value}\n"


def preview(value: bytes) -> str:
    """Return *value* as printable text, truncated if it is long."""
    text = value[: 4 * _SHOWN_CHARACTERS].decode(errors="backslashreplace")
    if len(text) <= _SHOWN_CHARACTERS:
        return printable(text)
    return printable(text[: _SHOWN_CHARACTERS - 3]) + "..."


def read_value(argument: str) -> bytes:
    """Return *argument* as bytes, or the contents of standard input if it is "-"."""
    if argument != "-":
        return os.fsencode(argument)
    if os.isatty(0) and sys.stderr.isatty():
        keys = "Ctrl-Z and Enter" if sys.platform == "win32" else "Ctrl-D"
        print(f"huffleraft: type the value, then press {keys}", file=sys.stderr)
    try:
        with open(0, "rb", closefd=False) as given:
            value = given.read(VALUE_BYTES_MAX + 1)
    except OSError as error:
        raise click.BadParameter(
            f"standard input cannot be read: {error.strerror}; give the value as an argument"
        ) from None
    if not value:  # as when the command before a pipe has failed
        raise click.BadParameter('standard input is empty; to store an empty value, give ""')
    if len(value) > VALUE_BYTES_MAX:
        raise click.BadParameter(
            f"standard input has more than {VALUE_BYTES_MAX} bytes, the limit for a value; "
            "store it in parts under several keys"
        )
    return value


@contextmanager
def client_for(endpoints: str, timeout: float) -> Iterator[SyncClient]:
    """Yield a client for one command, and turn its errors into the exit codes of `kv`."""
    if not 0 < timeout < math.inf:
        raise click.BadParameter(
            f"the timeout is {timeout:g}; it must be a positive number of seconds"
        )
    try:
        client = SyncClient(
            endpoints, patience=Patience(total=timeout), tls=tls_files(), token=token_file()
        )
    except ValueError as error:
        raise click.BadParameter(f"--endpoints: {error}") from None
    except ConfigurationInvalid as error:
        raise click.BadParameter(error.why) from None
    try:
        with client:
            yield client
    except (InvalidKey, ValueTooLarge, ValueError) as error:  # the client checks its arguments
        raise click.BadParameter(str(error)) from None
    except OperationFailed as failed:
        if_unknown = "read the key before you retry the write"
        fail(3 if failed.definite else 4, with_advice(failed, endpoints, if_unknown=if_unknown))
    except KeyboardInterrupt:
        sys.exit(130)
