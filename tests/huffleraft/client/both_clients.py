"""Gives `Client` and `SyncClient` one interface, so that each test can run with both."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from inspect import isgeneratorfunction
from pathlib import Path
from types import TracebackType
from typing import Protocol, Self

from anyio import to_thread

from huffleraft.client import (
    Client,
    Patience,
    SyncClient,
)
from huffleraft.client.state import ClientState
from huffleraft.node.tls.files import TlsFiles

FAST_RETRIES = Patience(total=20.0, pause=(0.001, 0.002), obey_retry_after=False)
SHORT_TIMEOUT = replace(FAST_RETRIES, total=0.5)
"""A retry policy for tests that wait until it times out."""
PINNED = Patience(total=20.0, retries=False, sessions=False, hops=2)
"""A retry policy that always starts at the given node, and follows at most two redirects."""


def lower_bound(low: float, _high: float) -> float:
    """Replace the RNG, so that a client starts with the first endpoint given."""
    return low


class AsyncClient(Client):
    """`Client`, with its state exposed."""

    def __init__(
        self,
        endpoints: Sequence[str] | str,
        *,
        patience: Patience | None = None,
        dice: Callable[[float, float], float] = lower_bound,
        token: str | Path | None = None,
        tls: TlsFiles | None = None,
    ) -> None:
        super().__init__(endpoints, patience=patience, dice=dice, token=token, tls=tls)

    @property
    def state(self) -> ClientState:
        return self._state


class ThreadClient:
    """`SyncClient` with an async interface, which runs each operation in a worker thread."""

    def __init__(
        self,
        endpoints: Sequence[str] | str,
        *,
        patience: Patience | None = None,
        dice: Callable[[float, float], float] = lower_bound,
        token: str | Path | None = None,
        tls: TlsFiles | None = None,
    ) -> None:
        self._client = SyncClient(endpoints, patience=patience, dice=dice, token=token, tls=tls)

    @property
    def state(self) -> ClientState:
        return self._client._state

    @property
    def endpoint(self) -> str:
        return self._client.endpoint

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        await self.aclose()

    async def aclose(self) -> None:
        await to_thread.run_sync(self._client.close)

    def __getattr__(self, name: str):
        method = getattr(self._client, name)

        async def call(*args, **kwargs):
            return await to_thread.run_sync(partial(method, *args, **kwargs))

        async def iterate(*args, **kwargs):
            for item in await to_thread.run_sync(list, method(*args, **kwargs)):
                yield item

        return iterate if isgeneratorfunction(method) else call


AnyClient = AsyncClient | ThreadClient


class Connect(Protocol):
    """Creates a client that starts with the first of *endpoints*, unless *dice* is given."""

    def __call__(
        self,
        endpoints: Sequence[str] | str,
        *,
        patience: Patience | None = None,
        dice: Callable[[float, float], float] = lower_bound,
        token: str | Path | None = None,
        tls: TlsFiles | None = None,
    ) -> AnyClient: ...
