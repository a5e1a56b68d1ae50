"""The runs of a comparison, in the order of docs/learn/reading-the-code.md."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache, partial
from typing import Final, NamedTuple

from huffleraft.compare import policy_cases, rule_cases
from huffleraft.compare.calls import Call, needs_policies
from huffleraft.compare.generated import TOPICS, generate
from huffleraft.compare.protocol import Step
from huffleraft.compare.runs import Source, fixed, perform
from huffleraft.compare.tables import cases
from huffleraft.core import Received, Send, SendSnapshot, TimerExpired
from huffleraft.playground.stories import FOLDER
from huffleraft.scripts import parse_script
from huffleraft.shipped import SHARE

GOLDEN_SCRIPTS: Final = SHARE / "tests" / "huffleraft" / "core" / "scripts"

PARTS: Final = {
    "elections and replication": {"Received"},
    "quorum checks": {"check-quorum"},
    "leadership transfer": {"TransferRequested", "TimeoutNow"},
    "snapshots": {"SnapshotTaken"},
    "membership": {"ConfigurationRequested"},
    "reads": {"ReadRequested"},
    "leases": {"lease"},
    "the policies and lost entries": {"a policy", "Reminder"},
}
"""The parts of the tour. A script belongs to the last part of which it needs something."""


class Stage(NamedTuple):
    """Some runs, each with its name. *title* says what they are about."""

    title: str
    runs: list[tuple[str, Source]]


def stages() -> Iterator[Stage]:
    """Yield the shipped scripts by part and length, the small cases, and the generated runs."""
    scripts = _shipped_scripts()
    for place, part in enumerate(PARTS):
        runs = [(name, fixed(commands)) for at, _, name, commands in scripts if at == place]
        yield Stage(f"scripts on {part}", runs)
    for part, tables in (("rules", rule_cases.TABLES), ("policies", policy_cases.TABLES)):
        runs = [
            (f"case {number} of {subject}", fixed(commands))
            for subject, table in tables.items()
            for number, commands in enumerate(cases(table), 1)
        ]
        yield Stage(f"small cases of the {part}", runs)
    for name, topic in TOPICS.items():
        runs = [(f"run {n} on {name}", partial(generate, name, n)) for n in range(topic.runs)]
        yield Stage(f"generated runs on {name}", runs)


@cache
def _shipped_scripts() -> list[tuple[int, int, str, list[str]]]:
    """Return the part, the number of steps, the name and the commands of each script, sorted."""
    scripts = []
    for path in (*GOLDEN_SCRIPTS.glob("*.txt"), *FOLDER.rglob("*.txt")):
        commands = [one.text for one in parse_script(path.read_text("utf-8")).commands]
        calls = perform(fixed(commands), None).calls
        needs = {need for call in calls for need in _needs(call)}
        part = max((at for at, marks in enumerate(PARTS.values()) if marks & needs), default=0)
        scripts.append((part, len(calls), path.name, commands))
    return sorted(scripts)


def _needs(call: Call) -> Iterator[str]:
    yield from kinds_in(call)
    if call.server.limits.lease:
        yield "lease"
    if isinstance(call.request, Step) and isinstance(call.request.event, TimerExpired):
        yield call.request.event.timer.value
    if needs_policies(call):
        yield "a policy"


def kinds_in(call: Call) -> Iterator[str]:
    """Yield the names of the event, the effects and the messages of *call*."""
    events = [call.request.event] if isinstance(call.request, Step) else []
    for value in (*events, *call.effects):
        yield type(value).__name__
        if isinstance(value, Received | Send | SendSnapshot):
            yield type(value.message).__name__
