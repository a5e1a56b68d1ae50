"""The workload `objects`, which creates marked objects and fetches them, and its client."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from itertools import count
from random import Random
from typing import Final

from jepsen_lite import Request, Workload
from jepsen_lite.history import EventType
from jepsen_lite.targets.app.session import FIRST_MARKER, Created, Session
from jepsen_lite.workload import Outcome
from jepsen_lite.workload.catalogue.base import Call, Repeat
from jepsen_lite.workload.generators import Generator

_RECENT: Final = 20
"""How many of the newest objects are fetched again during the load."""


class Client:
    """Makes the requests of the session that *session* returns, which is slow the first time."""

    def __init__(self, session: Callable[[], Session]) -> None:
        self._session = session

    def trials(self) -> list[Created]:
        """Return an existing object of each resource that can be used."""
        return self._session().trials

    def create(self, resource: str, marker: int) -> Created:
        """Create an object of *resource* that has *marker*."""
        session = self._session()
        return session.create(session.resources[resource], marker)

    def fetch(self, created: Created) -> str:
        """Return the `State` of an object."""
        session = self._session()
        return session.fetch(session.resources[created.resource], created).value


class Objects(Workload):
    """Fetches each object as soon as it is acknowledged, and again at the end."""

    name = model = "objects"
    final_only_reads = True
    methods = ("trials", "create", "fetch")

    def __init__(self, offered: Collection[str] = ()) -> None:
        super().__init__(offered)
        self._markers = count(FIRST_MARKER)
        self._trials: list[Created] = []
        self._created: dict[int, Created] = {}
        self._order: list[int] = []
        self._unseen: list[int] = []
        """The objects whose reads have failed. A fault may have hit their creation too."""

    async def setup(self, call: Call) -> None:
        """Learn the resources."""
        self._trials = await call("trials")

    def generator(self, rolls: Random, client: int) -> Generator:  # noqa: ARG002
        """Return a generator that fetches what it has just created, and some older objects."""
        unread: list[int] = []

        def choose() -> Request:
            if unread:
                return Request("read", unread.pop())
            if self._unseen and rolls.random() < 0.5:
                return Request("read", self._unseen.pop())
            if self._order and rolls.random() < 0.2:
                return Request("read", rolls.choice(self._order[-_RECENT:]))
            return Request("create", next(self._markers), rolls.choice(self._trials).resource)

        def note(request: Request, outcome: Outcome) -> None:
            if request.f == "create" and outcome.type is EventType.OK:
                unread.append(request.key)
            elif request.f == "read" and outcome.type is not EventType.OK:
                self._unseen.append(request.key)

        return Repeat(choose, note)

    async def perform(self, call: Call, request: Request) -> Outcome:
        """Call `create` or `fetch`. A probe fetches the object of a trial."""
        if request.f == "read":
            created = self._trials[0] if request.key is None else self._created[request.key]
            return Outcome(type=EventType.OK, value=await call("fetch", created))
        created = await call("create", request.value, request.key)
        self._created[request.key] = created
        self._order.append(request.key)
        value = {"path": created.path, "status": created.status, "late": created.may_be_late}
        return Outcome(type=EventType.OK, value=value)

    def final(self) -> Iterable[Request]:
        """Return a read of every object."""
        return [Request("read", marker) for marker in self._order]
