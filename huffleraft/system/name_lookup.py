"""Looks up host names for everything in this process that opens a connection.

A lookup cannot be interrupted, and can take longer than any timeout for connecting. While the first
name server is down, the C library asks the second only after 5 s. If each attempt to connect began
a new lookup, none would ever succeed. So a lookup runs in a thread of its own, and the next attempt
either waits for the same lookup or uses its result.

This module does not import anyio, because the blocking client must load quickly.
"""

from __future__ import annotations

import ipaddress
import os
import socket
from concurrent.futures import Future
from functools import lru_cache, partial
from itertools import chain, zip_longest
from time import monotonic
from typing import Final

from huffleraft.system.fork_safety import protect_from_forks
from huffleraft.system.threads import WORKERS, OutOfThreadsError

_REUSE_FACTOR: Final = 10
"""A result is reused for this many times as long as its lookup took.

A slow lookup may finish between two attempts, or too late for the attempt that waited for it. Its
result must last until the next one, even if a client tries all its other endpoints first. The
result of a fast lookup expires almost at once, so a node that has moved is found without delay.
"""

_REUSE_SECONDS_MAX: Final = 30.0
"""No result is reused for longer than this."""

_STUCK_SECONDS: Final = 60.0
"""A lookup that has run for this long may never return, so the next caller starts another."""


class _Lookups:
    """The lookups that are running, and those whose results can still be reused.

    There is no lock. If two threads race, the worst outcome is a second lookup.
    """

    def __init__(self) -> None:
        self._latest: dict[str, tuple[Future[list[str]], float]] = {}
        """For each name, its lookup and the time at which callers stop sharing that lookup."""
        protect_from_forks(self)

    def after_fork_in_child(self) -> None:
        """Forget the parent's lookups, because their threads do not exist in the child."""
        self._latest = {}

    def share(self, name: str) -> Future[list[str]]:
        """Return the current lookup of *name*, and start one if there is none."""
        now = monotonic()
        for other, (_, expires) in self._latest.copy().items():
            if expires <= now:
                self._latest.pop(other, None)
        lookup: Future[list[str]] = Future()
        shared, _ = self._latest.setdefault(name, (lookup, now + _STUCK_SECONDS))
        if shared is lookup:
            try:
                WORKERS.submit(partial(self._run, name, lookup))
            except OutOfThreadsError as error:
                self._fail(name, lookup, error)
        return shared

    def _run(self, name: str, lookup: Future[list[str]]) -> None:
        began = monotonic()
        try:
            addresses = _resolve(name)
        except Exception as error:  # noqa: BLE001  # raised in every caller
            self._fail(name, lookup, error)
        else:
            now = monotonic()
            seconds = min(_REUSE_FACTOR * (now - began), _REUSE_SECONDS_MAX)
            self._latest[name] = lookup, now + seconds
            lookup.set_result(addresses)

    def _fail(self, name: str, lookup: Future[list[str]], error: Exception) -> None:
        self._latest.pop(name, None)
        if not isinstance(error, OSError):
            cause, error = error, OSError(f"cannot look up {name}: {error}")
            error.__cause__ = cause
        lookup.set_exception(error)


_LOOKUPS: Final = _Lookups()


def look_up(name: str) -> Future[list[str]]:
    """Return a future for the IP addresses of *name*, in the order in which to try them.

    The future fails only with an OSError, and a failure is never reused. Other callers may have the
    same future, so do not cancel it.
    """
    return _LOOKUPS.share(name)


@lru_cache(1_000)
def is_ip(host: str) -> bool:
    """Return whether *host* is an IP address, which needs no lookup."""
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def _resolve(name: str) -> list[str]:
    """Return the addresses of *name*, of which there is at least one.

    IPv6 and IPv4 alternate, so that a broken family does not use up the timeout (RFC 8305, 4).
    """
    try:
        found = socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)
    except OSError:
        # Without a descriptor, the C library reports some other error. This raises the real one.
        os.close(os.open(os.devnull, os.O_RDONLY))
        raise
    families: dict[int, list[str]] = {}
    for family, _, _, _, (ip, _, *more) in found:
        interface = more[1] if more else 0  # the scope ID of a link-local IPv6 address
        families.setdefault(family, []).append(f"{ip}%{interface}" if interface else str(ip))
    if not families:
        raise OSError(f"{name} has no address")
    return [ip for ip in chain.from_iterable(zip_longest(*families.values())) if ip is not None]
