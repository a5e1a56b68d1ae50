"""Both clients as one: what a test asks of either, it asks of both."""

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
from huffleraft.tls.files import TlsFiles

SWIFT = Patience(total=20.0, pause=(0.001, 0.002), obey_retry_after=False)
HASTY = replace(SWIFT, total=0.5)
"""For who waits until the time is up."""
PINNED = Patience(total=20.0, retries=False, sessions=False, hops=2)
"""For who asks each time where it was told to, and follows two redirects at most."""


def lower(low: float, _high: float) -> float:
    """Dice with one side: the first endpoint is the first one given."""
    return low


class AsyncClient(Client):
    """The client for tasks."""

    def __init__(
        self,
        endpoints: Sequence[str] | str,
        *,
        patience: Patience | None = None,
        dice: Callable[[float, float], float] = lower,
        token: str | Path | None = None,
        tls: TlsFiles | None = None,
    ) -> None:
        super().__init__(endpoints, patience=patience, dice=dice, token=token, tls=tls)

    @property
    def state(self) -> ClientState:
        return self._state


class ThreadClient:
    """The client for threads, each operation in a thread of its own, awaited by a task."""

    def __init__(
        self,
        endpoints: Sequence[str] | str,
        *,
        patience: Patience | None = None,
        dice: Callable[[float, float], float] = lower,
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
    """Makes a client that begins with the first of *endpoints*, unless *dice* say otherwise."""

    def __call__(
        self,
        endpoints: Sequence[str] | str,
        *,
        patience: Patience | None = None,
        dice: Callable[[float, float], float] = lower,
        token: str | Path | None = None,
        tls: TlsFiles | None = None,
    ) -> AnyClient: ...
