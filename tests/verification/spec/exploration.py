"""Explores models of the specification with the code in the place of its handlers.

Every world is a state of the specification.  If the core and the handlers agree, the worlds are as
many as TLC finds states, and so are the steps between them.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from functools import cache
from itertools import permutations

from huffleraft.spec.refinement import NIL
from huffleraft.spec.refinement_logs import Json, to_json
from huffleraft.spec.report import Counts
from huffleraft.spec.symmetry import renamed
from huffleraft.spec.values import Function
from tests.verification.spec.core_handlers import (
    SERVERS,
    Taken,
    Text,
    appended,
    beginning,
    field_of,
    is_idle,
    persisted,
    restarted,
    taken,
    text,
)


@dataclass(frozen=True, slots=True, order=True)
class World:
    """What each server knows and holds back, what is on its way, and what has been committed."""

    nodes: tuple[Text, ...]
    messages: tuple[Text, ...] = ()
    committed: tuple[tuple[int, int], ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Model:
    """A model of the specification: its bounds, and which actions it has besides `Receive`."""

    actions: frozenset[str]
    most_term: int
    most_log: int = 0
    most_messages: int = 99
    most_writes: int = 99
    prompt: bool = False
    """Disks are never late."""
    repeats: bool = True
    """What was received may come again."""
    scene: tuple[Json, ...] = ()
    """What the disks hold in the beginning, if not the first configuration; and who is who."""

    def allows(self, world: World) -> bool:
        """Whether a step may lead there."""
        late = map(_writes_under_way, world.nodes)
        return len(world.messages) <= self.most_messages and max(late) <= self.most_writes

    def successors(self, world: World) -> Iterator[World]:
        """All worlds to which one step leads."""
        for place, name in enumerate(SERVERS):
            for step in self._own_steps(name, world.nodes[place]):
                yield from placed(world, place, step)
        for message in world.messages:
            rest = world if self.repeats else _without(message, world)
            place = _receiver(message)
            knows = world.nodes[place]
            done = taken(SERVERS[place], knows, "Receive", message, prompt=self.prompt)
            yield from placed(rest, place, done)

    def _own_steps(self, name: str, knows: Text) -> Iterator[Taken]:
        """What a server may do without a message."""
        leads = field_of(knows, "role") == "Leader"
        if field_of(knows, "current_term") < self.most_term:
            yield taken(name, knows, "Timeout", prompt=self.prompt)
        if leads and len(field_of(knows, "log")) < self.most_log:
            yield taken(name, knows, "ClientRequest", prompt=self.prompt)
        if leads and "CheckQuorum" in self.actions:
            yield taken(name, knows, "CheckQuorum", prompt=self.prompt)
        if "AppendEntries" in self.actions:
            yield from appended(name, knows)
        yield persisted(name, knows)
        if "Restart" in self.actions:
            yield restarted(name, knows, keeps=False), ()
        if "RestartApplied" in self.actions:
            yield restarted(name, knows, keeps=True), ()


def explored(model: Model) -> tuple[set[World], Counts]:
    """All worlds of *model*, and their counts; those that differ in names alone are one."""
    disks = model.scene or [image(1, None, [FIRST])] * len(SERVERS)
    named = (lambda world: world) if model.scene else cache(canonical)
    first = named(World(tuple(beginning(disk) for disk in disks)))
    seen, level = {first}, [first]
    generated, depth = 1, 0
    while level:
        depth += 1
        following: list[World] = []
        for world in level:
            for successor in model.successors(world):
                generated += 1
                if model.allows(successor) and (one := named(successor)) not in seen:
                    seen.add(one)
                    following.append(one)
        level = following
    return seen, Counts(len(seen), generated, depth)


def digest(worlds: Iterable[World]) -> str:
    """Names a set of worlds, in whatever order they come."""
    numbers = (hashlib.sha256(repr(one).encode()).digest()[:8] for one in worlds)
    return f"{sum(int.from_bytes(one, 'big') for one in numbers) % 2**64:016x}"


_to_json = cache(to_json)


def world_of(variables: Function) -> World:
    """The world that a state of the specification is."""
    told = {name: _to_json(value) for name, value in variables.items()}
    nodes = tuple(
        text(
            {
                "node": told["node"][name],
                "disk": told["disk"][name],
                "writes": [one["image"] for one in told["writes"][name]],
                "held": [one["sends"] for one in told["writes"][name]],
            }
        )
        for name in SERVERS
    )
    committed = tuple((one["term"], one["by"]) for one in told["committed"])
    return World(nodes, tuple(sorted(text(one) for one in told["messages"])), committed)


FIRST: Json = {
    "term": 1,
    "configuration": {"old_voters": [], "voters": list(SERVERS), "learners": []},
}
"""The founders' first entry."""


def entry(term: int) -> Json:
    """An entry that changes no configuration."""
    return {"term": term, "configuration": {"old_voters": [], "voters": [], "learners": []}}


def image(term: int, voted_for: str | None, log: list[Json]) -> Json:
    """What a disk holds."""
    return {"current_term": term, "voted_for": voted_for or NIL, "log": log}


@cache
def _writes_under_way(knows: Text) -> int:
    return len(json.loads(knows)["writes"])


@cache
def _receiver(message: Text) -> int:
    return SERVERS.index(json.loads(message)["to"])


def _without(message: Text, world: World) -> World:
    return replace(world, messages=tuple(one for one in world.messages if one != message))


def placed(world: World, place: int, step: Taken) -> Iterator[World]:
    """*world* after the *step* of the server at *place*, if there is one."""
    if step is None:
        return
    knows, said = step
    nodes = (*world.nodes[:place], knows, *world.nodes[place + 1 :])
    sent = {one for one in (*world.messages, *said) if not is_idle(one, nodes[_receiver(one)])}
    committed = world.committed
    if field_of(knows, "role") == "Leader":
        newly = field_of(knows, "log")[len(committed) : field_of(knows, "commit_index")]
        term = field_of(knows, "current_term")
        committed = (*committed, *((entry["term"], term) for entry in newly))
    yield World(nodes, tuple(sorted(sent)), committed)


# Worlds that differ in names alone.


def canonical(world: World) -> World:
    """The first, in some order, of the worlds that *world* is under other names."""
    return min(_under(names, world) for names in permutations(SERVERS))


def _under(names: tuple[str, ...], world: World) -> World:
    nodes = {names[place]: _called(knows, names) for place, knows in enumerate(world.nodes)}
    messages = tuple(sorted(_called(one, names) for one in world.messages))
    return World(tuple(nodes[name] for name in SERVERS), messages, world.committed)


@cache
def _called(told: Text, names: tuple[str, ...]) -> Text:
    return text(renamed(json.loads(told), dict(zip(SERVERS, names, strict=True))))
