"""Compare each common call from Python with the same call to etcd through `etcd3gw`.

    .venv/bin/python -m benchmarks.calls

Both clusters have three nodes with default settings. One caller at the leader uses `SyncClient` or
`etcd3gw`, so the times include the client library. In each pair, the two systems take turns at
repeating a call. Every result is checked.
"""

from __future__ import annotations

import random
import time
from base64 import b64encode
from collections.abc import Callable
from contextlib import closing
from functools import partial
from itertools import islice
from typing import Final, NamedTuple, TypeAlias

import click
from etcd3gw.client import Etcd3Client
from rich.console import Console

from benchmarks.beside import (
    Medians,
    alternate,
    describe_machine,
    fresh,
    medians_of,
    medians_table,
    tracked,
)
from benchmarks.compare import VALUE_BYTES
from benchmarks.load import BadResponse
from benchmarks.nodes import wait_for_leader
from benchmarks.sets import reference_ms
from huffleraft import SyncClient
from huffleraft.client import Put

_SMALL: Final = b"x" * VALUE_BYTES
_LARGE: Final = random.Random(1).randbytes(450_000).hex().encode()
_BATCH: Final = 100


class _Ours:
    """The calls through `SyncClient`."""

    def __init__(self, client: SyncClient) -> None:
        self._client = client

    def set(self, key: str, value: bytes) -> bool:
        return bool(self._client.set(key, value))

    def get(self, key: str) -> bytes | None:
        found = self._client.get(key)
        return found.value if found else None

    def replace(self, key: str, value: bytes) -> bool:
        return bool(self._client.cas(key, value, value))

    def set_together(self, keys: list[str]) -> int:
        return self._client.transact(*(Put(key, _SMALL) for key in keys)).index

    def scan(self, prefix: str) -> int:
        return len(list(self._client.scan(prefix)))

    def delete(self, prefix: str) -> bool:
        return self._client.delete_prefix(prefix) > 0

    def lock(self, key: str) -> bool:
        with self._client.lock(key) as lock:
            return lock.is_held

    def watch(self, prefix: str, after: int, count: int) -> int:
        with closing(self._client.watch(prefix=prefix, after=after)) as changes:
            return len(list(islice((key for one in changes for key in one.keys), count)))


class _Theirs:
    """The same calls through `etcd3gw`."""

    def __init__(self, client: Etcd3Client) -> None:
        self._client = client

    def set(self, key: str, value: bytes) -> bool:
        return bool(self._client.put(key, value))

    def get(self, key: str) -> bytes | None:
        return next(iter(self._client.get(key)), None)

    def replace(self, key: str, value: bytes) -> bool:
        return bool(self._client.replace(key, value, value))

    def set_together(self, keys: list[str]) -> int:
        value = b64encode(_SMALL).decode()
        puts = [{"key": b64encode(key.encode()).decode(), "value": value} for key in keys]
        done = self._client.transaction({"success": [{"request_put": put} for put in puts]})
        return int(done["header"]["revision"])

    def scan(self, prefix: str) -> int:
        return len(self._client.get_prefix(prefix))

    def delete(self, prefix: str) -> bool:
        return bool(self._client.delete_prefix(prefix))

    def lock(self, key: str) -> bool:
        lock = self._client.lock(key)
        return bool(lock.acquire() and lock.release())

    def watch(self, prefix: str, after: int, count: int) -> int:
        events, cancel = self._client.watch_prefix(prefix, start_revision=after + 1)
        try:
            return len(list(islice(events, count)))
        finally:
            cancel()


_System: TypeAlias = _Ours | _Theirs
_Timed: TypeAlias = Callable[[], bool]
"""A call that returns whether its result was right."""


class _Case(NamedTuple):
    repeats: int
    prepare: Callable[[_System], _Timed]


def _keys(prefix: str, first: int = 0) -> list[str]:
    return [f"{prefix}{number:06}" for number in range(first, first + _BATCH)]


def _fill(system: _System, prefix: str, count: int) -> None:
    for first in range(0, count, _BATCH):
        system.set_together(_keys(prefix, first))


def _deleting(system: _System) -> _Timed:
    _fill(system, "gone/", 5_000)
    return partial(system.delete, "gone/")


def _watching(system: _System) -> _Timed:
    after = system.set_together(_keys("before/"))
    _fill(system, "watched/", 2_000)
    return lambda: system.watch("watched/", after, 2_000) == 2_000


_CASES: Final = {
    "set": _Case(100, lambda one: partial(one.set, "small", _SMALL)),
    "get": _Case(100, lambda one: lambda: one.get("small") == _SMALL),
    "compare and set": _Case(50, lambda one: partial(one.replace, "small", _SMALL)),
    "take and release a lock": _Case(20, lambda one: partial(one.lock, "lock")),
    "transaction of 100 puts": _Case(20, lambda one: lambda: one.set_together(_keys("all/")) > 0),
    "set 900 kB": _Case(5, lambda one: partial(one.set, "large", _LARGE)),
    "get 900 kB": _Case(5, lambda one: lambda: one.get("large") == _LARGE),
    "scan 20,000 keys": _Case(1, lambda one: lambda: one.scan("many/") == 20_000),
    "watch 2,000 past changes": _Case(1, _watching),
    "delete 5,000 keys": _Case(1, _deleting),
}


@click.command(context_settings={"show_default": True})
@click.option("--pairs", type=click.IntRange(min=1), default=9, help="Pairs of runs for each call.")
def bench(pairs: int) -> None:
    """Measure the time of each common call from Python, in huffleraft and in etcd."""
    reference = reference_ms()
    with fresh(0) as ours, fresh(1) as theirs:
        host, _, port = wait_for_leader(theirs)[0].address.rpartition(":")
        with SyncClient(wait_for_leader(ours)[0].address) as client:
            systems = _Ours(client), _Theirs(Etcd3Client(host, int(port), api_path="/v3/"))
            for system in systems:
                _fill(system, "many/", 20_000)
            medians: Medians = {}
            for name in tracked(_CASES, "measuring", len(_CASES)):
                medians |= medians_of(list(alternate(partial(_measure, systems, name), pairs)))
    labels = {name: name for name in medians}
    table = medians_table({"ms": medians}, labels, f"medians of {pairs} pairs")
    Console().print(table, describe_machine(reference))


def _measure(systems: tuple[_System, _System], name: str, which: int) -> dict[str, float]:
    """Return the mean milliseconds of the call *name*."""
    repeats, prepare = _CASES[name]
    call = prepare(systems[which])
    began = time.perf_counter()
    if not all(call() for _ in range(repeats)):
        raise BadResponse(f"{name} gave a wrong result in {('huffleraft', 'etcd')[which]}")
    return {name: 1000 * (time.perf_counter() - began) / repeats}


if __name__ == "__main__":
    bench()
