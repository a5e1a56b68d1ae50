"""Implements `kv watch` and the `kv` commands that run as transactions."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

import click
import msgspec

from huffleraft.cli.common.exits import fail
from huffleraft.cli.common.output import Output, json_text, notice_if_slow, printable
from huffleraft.cli.kv.requests import client_for, preview, read_value
from huffleraft.client import Change, Delete, Put, Transaction
from huffleraft.errors import BadRequest, HistoryGone, TransactionRefused
from huffleraft.node import wire
from huffleraft.node.codec.json_values import check_value_count

_READ_MAX: Final = 4 << 20


def put_with_ttl(endpoints: str, timeout: float, key: str, value: str, ttl: int) -> None:
    """Set *key* to *value*, and make the key expire after *ttl* seconds."""
    with client_for(endpoints, timeout) as client, _refusals_as_exits():
        given = read_value(value)
        with notice_if_slow(endpoints, timeout):
            client.transact(Put(key, given, ttl=ttl))


def delete_prefix(endpoints: str, timeout: float, prefix: str) -> None:
    """Delete all keys that start with *prefix*, and print how many there were."""
    with (
        client_for(endpoints, timeout) as client,
        _refusals_as_exits(),
        notice_if_slow(endpoints, timeout),
    ):
        removed = client.transact(Delete(prefix=prefix)).steps[0].count
    print(f"removed {removed} key" + ("s" if removed != 1 else ""))


def add(endpoints: str, timeout: float, key: str, amount: int) -> None:
    """Add *amount* to the integer stored in *key*, and print the sum."""
    with (
        client_for(endpoints, timeout) as client,
        _refusals_as_exits(),
        notice_if_slow(endpoints, timeout),
    ):
        print(client.add(key, amount))


def transact(endpoints: str, timeout: float) -> None:
    """Read a transaction from standard input, run it, and print the result as JSON."""
    try:
        with open(0, "rb", closefd=False) as given:
            data = given.read(_READ_MAX)
        text = data.decode(json.detect_encoding(data)).encode()
        check_value_count(text)
        transaction = msgspec.json.decode(text, type=Transaction)
    except (OSError, BadRequest, msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise click.BadParameter(
            f'standard input is not a transaction like {{"then": [{{"do": "add", "key": "n"}}]}}: '
            f"{str(error)[:500]}"
        ) from None
    with (
        client_for(endpoints, timeout) as client,
        _refusals_as_exits(),
        notice_if_slow(endpoints, timeout),
    ):
        done = client.transact(
            *transaction.then, when=transaction.when, otherwise=transaction.otherwise
        )
    document = wire.Transacted(done.succeeded, done.steps, done.index)
    print(json_text(document))
    if not done:
        fail(1, "the transaction's conditions did not hold")


def watch(
    endpoints: str,
    timeout: float,
    key: str | None,
    prefix: str,
    after: int | None,
    output: Output,
) -> None:
    """Print changes to *key* as they happen. If *key* is None, watch all keys with *prefix*."""
    with client_for(endpoints, timeout) as client, _refusals_as_exits():
        for change in client.watch(key, prefix=prefix, after=after):
            lines = (
                _format_change(change) if output is Output.TABLE else [msgspec.json.encode(change)]
            )
            for line in lines:
                sys.stdout.buffer.write(line + b"\n")
            sys.stdout.flush()


def _format_change(change: Change) -> Iterator[bytes]:
    for one in change.keys:
        what = "removed" if one.value is None else "= " + preview(one.value)
        yield f"{change.index:>12}  {printable(one.key)} {what}".encode()


@contextmanager
def _refusals_as_exits() -> Iterator[None]:
    try:
        yield
    except BadRequest as error:
        raise click.BadParameter(error.why) from None
    except (TransactionRefused, HistoryGone) as error:
        fail(3, str(error))
