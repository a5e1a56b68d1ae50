"""The workload `objects`, which creates, fetches and edits marked objects, and its client."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from collections.abc import Generator as Coroutine
from dataclasses import dataclass
from itertools import count
from random import Random
from typing import Any, Final, TypeAlias

import msgspec

from jepsen_lite import Request
from jepsen_lite.checkers.edits import Step, name_of_pair
from jepsen_lite.history import EventType
from jepsen_lite.targets.app.changes import READ, Change, marker_of_update
from jepsen_lite.targets.app.resources import Created, Resource
from jepsen_lite.targets.app.session import FIRST_MARKER
from jepsen_lite.targets.app.survey import Survey
from jepsen_lite.workload import Outcome
from jepsen_lite.workload.catalogue.base import Ask, Call, Repeat, ok
from jepsen_lite.workload.catalogue.calibrated import Calibrated
from jepsen_lite.workload.generators import Generator

_RECENT: Final = 20
"""How many of the newest objects are fetched again during the load."""

_DELAYS: Final = (0, 0, 0.002, 0.005)
"""By how many seconds the second request of a pair may follow the first."""

_SUCCESSES_MIN: Final = 4
"""How often each episode must succeed, because one pair may miss a race."""

_FAILED_TURN: Final = 0.2
"""How much an episode counts that has failed. One that always does must not starve the others."""

Script: TypeAlias = Coroutine[Request, bool, Any]
"""Yields requests, and is sent whether each has succeeded."""


class Client:
    """Makes the requests of the survey that *survey* returns, which is slow the first time."""

    def __init__(self, survey: Callable[[], Survey]) -> None:
        self.survey = survey

    def request(self, method: str, *arguments: object) -> object:
        """Call *method* of the survey's `Session`."""
        return getattr(self.survey().session, method)(*arguments)


@dataclass(frozen=True, slots=True, eq=False)
class Episode:
    """What happens to a new object of *resource*: the operation *f*, with its *changes*."""

    resource: Resource
    f: str = "create"
    changes: tuple[Change, ...] = ()

    @property
    def kinds(self) -> list[str]:
        """The names of its one or two requests."""
        creations = [self.resource.creation] * (2 if self.f == "create-twice" else 1)
        return list(map(self.resource.kind_of, self.changes)) or creations


def episodes_of(resource: Resource) -> Iterator[Episode]:
    """Yield each request of *resource* alone, and then the pairs."""
    by_method: dict[str, list[Change]] = {}
    for change in resource.changes:
        by_method.setdefault(change.method, []).append(change)
    yield Episode(resource)
    for first, *_ in by_method.values():
        yield Episode(resource, "edit", (first,))
    for method, some in by_method.items():
        yield Episode(resource, "edit", (some[0], READ))
        if method != "DELETE":
            yield Episode(resource, "edit", (some[0], some[-1]))
            for deletion in by_method.get("DELETE", ()):
                yield Episode(resource, "edit", (some[-1], deletion))
    if resource.key_header:
        yield Episode(resource, "create-twice")


class Objects(Calibrated):
    """Gives each new object one `Episode`, and then leaves it alone until the final reads."""

    name = model = "objects"
    final_only_reads = True
    methods = ("survey", "request")

    def __init__(self, offered: Collection[str] = ()) -> None:
        super().__init__(offered)
        self._markers = count(FIRST_MARKER)
        self._samples: dict[str, Created] = {}
        self._turns: dict[Episode, float] = {}
        """How often each episode has been played."""
        self._successes: Counter[Episode] = Counter()
        self._alone: dict[str, Episode] = {}
        """The episode of each of the `writes`."""
        self._waiting: dict[Episode, Request | None] = {}
        """Edits whose objects are in the caches, and wait there for a fault to begin."""
        self._created: dict[int, Created] = {}
        self._unchanged: list[int] = []
        self._unseen: list[int] = []
        """The objects whose reads have failed. A fault may have hit their creation too."""
        self._planned: dict[int, Sequence[Change]] = {}
        self._edited: set[int] = set()

    async def setup(self, call: Call) -> None:
        """Learn the resources."""
        survey: Survey = await call("survey")
        self._samples = {one.resource.name: one for one in survey.samples}
        episodes = [one for sample in survey.samples for one in episodes_of(sample.resource)]
        self._turns = dict.fromkeys(episodes, 0)
        creations_first = sorted(episodes, key=lambda one: bool(one.changes))
        self._alone = {one.kinds[0]: one for one in creations_first if len(one.kinds) == 1}
        self.writes, self.gaps = list(self._alone), survey.gaps
        self.learned_options = {
            "resources": survey.total,
            "writes": [name_of_pair(one.kinds) for one in episodes],
            "allow_lost_updates": survey.choices.allows_lost_updates,
        }

    def generator(self, rolls: Random, client: int) -> Generator:  # noqa: ARG002
        """Return a generator that plays one episode after the other."""
        script, has_succeeded = self._play(rolls), False
        latest: Request | None = None

        def choose() -> Request:
            nonlocal latest
            latest = next(script) if latest is None else script.send(has_succeeded)
            return latest

        def note(request: Request, outcome: Outcome) -> None:
            nonlocal has_succeeded
            if request is latest:  # Otherwise, a sweep has put it in.
                has_succeeded = outcome.type is EventType.OK

        return Repeat(choose, note)

    def has_sent_enough(self) -> bool:
        """Return whether each episode has succeeded a few times."""
        return all(self._successes[episode] >= _SUCCESSES_MIN for episode in self._turns)

    async def stage(self, write: str, ask: Ask) -> Request | None:
        """Return a request that creates an object, or one that changes a new and cached object."""
        episode = self._alone[write]
        if not episode.changes:
            return self._creation(episode)
        script = self._prepare(episode, episode.changes, is_cached=True)
        request = next(script)
        while True:
            has_succeeded = (await ask(request)).type is EventType.OK
            try:
                request = script.send(has_succeeded)
            except StopIteration as end:
                edit: Request | None = end.value
                return edit

    def _play(self, rolls: Random) -> Script:
        while True:
            if self.is_swept():
                yield from self._keep(Episode(rolls.choice(list(self._samples.values())).resource))
                continue
            episode = min(self._turns, key=lambda one: (self._turns[one], rolls.random()))
            self._turns[episode] += 1
            script = self._edit(episode, rolls) if episode.changes else self._keep(episode)
            if (yield from script):
                self._successes[episode] += 1
            else:
                self._turns[episode] -= 1 - _FAILED_TURN
            if self._unseen:
                yield from self._read(self._unseen.pop())
            elif self._unchanged and rolls.random() < 0.2:
                yield from self._read(rolls.choice(self._unchanged[-_RECENT:]))

    def _keep(self, episode: Episode) -> Script:
        """Create an object that stays as it is, and fetch it. Return whether it was created."""
        creation = self._creation(episode)
        if has_succeeded := (yield creation):
            self._unchanged.append(creation.key)
            yield from self._read(creation.key)
        return has_succeeded

    def _read(self, marker: int) -> Script:
        if not (yield Request("read", marker)):
            self._unseen.append(marker)

    def _edit(self, episode: Episode, rolls: Random) -> Script:
        """Prepare an object and edit it. Return whether that has succeeded.

        A single request waits for the episode's next turn, so that a fault may come in between.
        """
        changes = rolls.sample(episode.changes, len(episode.changes))
        if len(changes) == 1:
            if waiting := self._waiting.pop(episode, None):
                yield waiting
            edit = yield from self._prepare(episode, changes, is_cached=True)
            self._waiting[episode] = edit
            return edit is not None
        edit = yield from self._prepare(episode, changes, is_cached=rolls.random() < 0.3)
        return edit and not self.is_swept() and (yield edit)

    def _prepare(self, episode: Episode, changes: Sequence[Change], *, is_cached: bool) -> Script:
        """Create an object, and return the request for its *changes*, or None after a failure."""
        resource = episode.resource
        creation = self._creation(Episode(resource))
        if not (yield creation):
            return None
        # SQLite gives the newest object's id to the next one, which a late request could then hit.
        deletes = any(change.method == "DELETE" for change in changes)
        if deletes and not (yield from self._keep(Episode(resource))):
            return None
        marker = creation.key
        if is_cached:
            yield Request("read", marker)
        self._planned[marker], path = changes, self._created[marker].shown_path
        steps = [
            Step(
                resource.kind_of(change),
                change.describe(path, marker, turn),
                marker_of_update(marker, turn) if change.field else None,
                change.is_whole,
                change.is_guarded,
            )
            for turn, change in enumerate(changes)
        ]
        return Request("edit", marker, msgspec.to_builtins(steps))

    def _creation(self, episode: Episode) -> Request:
        return Request(episode.f, next(self._markers), episode.resource.name)

    async def perform(self, call: Call, request: Request) -> Outcome:
        """Send *request*. A probe fetches an object of the survey."""
        marker = request.key
        if marker is None:
            return ok((await call("request", "fetch", next(iter(self._samples.values())))).value)
        delay = Random(marker).choice(_DELAYS)
        if request.f in {"edit", "read"}:
            created, changes = self._created[marker], self._planned.get(marker)
            if request.f == "edit":
                self._edited.add(marker)
                return ok(await call("request", "edit", created, changes, delay))
            if marker in self._edited:
                return ok(await call("request", "shown", created, changes))
            return ok((await call("request", "fetch", created)).value)
        resource = self._samples[request.value].resource
        if request.f == "create":
            created = await call("request", "create", resource, marker)
        else:
            created = await call("request", "create_twice", resource, marker, delay)
        self._created[marker] = created
        result = {"kind": resource.creation, "path": created.shown_path}
        return ok(result | {"status": created.response.status, "late": created.may_be_late})

    def final(self) -> Iterable[Request]:
        """Return a read of every object."""
        return [Request("read", marker) for marker in self._created]
