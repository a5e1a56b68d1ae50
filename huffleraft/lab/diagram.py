"""Choose the steps of a failure that tell its story, and draw them.

A server that counts ticks gets longer diagrams. If its leader does not stay, the diagram can omit
the timeout that deposed it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from huffleraft.core import NodeId
from huffleraft.lab.descriptions import describe_action, describe_effect, describe_log
from huffleraft.lab.host import Effect
from huffleraft.lab.logs import Log
from huffleraft.lab.programs.values import type_of
from huffleraft.lab.rules import Stage
from huffleraft.lab.search import Result
from huffleraft.lab.voters import Configuration
from huffleraft.lab.world import Step, World
from huffleraft.notation.diagram import Diagram, Kind, Row

ROWS_MAX: Final = 60
"""A longer run is shown without its middle."""

NOVEL_ROWS: Final = 12
LAST_ROWS: Final = 5
"""A calm shows up to `NOVEL_ROWS` steps that are the first of their kind, and its last steps."""

_KINDS: Final = {
    "start": Kind.CRASH,
    "timeout": Kind.TIMER,
    "deliver": Kind.ARRIVES,
    "command": Kind.ASKED,
    "read": Kind.ASKED,
    "change": Kind.ASKED,
    "snapshot": Kind.DURABLE,
}


def draw(failure: Result) -> Diagram:
    """Draw the shrunk run, and its calm if it has one."""
    stage, nodes = failure.world.stage, tuple(map(_name, failure.world.nodes))
    hidden = {"save"} if stage < Stage.CRASHES else set()
    hidden |= {"reply"} if stage < Stage.CLIENTS else set()
    hidden |= {"use_voters"} if stage < Stage.MEMBERSHIP else set()
    if stage > Stage.ELECTIONS and not failure.calm:
        hidden |= {"set_timer", "cancel_timer"}
    rows: list[Row] = []
    numbers: dict[int, int] = {}
    logs: dict[int, Log] = dict.fromkeys(failure.world.nodes, ())
    voters, shown = _voters_after_steps(failure.world), ""
    for part in (*_storm(failure), *_calm(failure)):
        if isinstance(part, str):
            rows.append(Row(Kind.TOGETHER, part, nodes))
            continue
        numbers[part.action.number] = len(numbers) + 1
        rows += _rows(part, numbers, logs, hidden)
        logs = part.logs or logs
        if voters and (voters[part.action.number] != shown or part is failure.world.steps[-1]):
            shown = voters[part.action.number]
            rows.append(Row(Kind.REMARK, f"      voters: {shown}", (), leaders=rows[-1].leaders))
    return Diagram("", nodes, tuple(rows))


def _voters_after_steps(world: World) -> dict[int, str]:
    """Describe every server's voters after each action, if they can change."""
    using, described = dict.fromkeys(world.nodes, world.referee.voters.initial), {}
    for step in world.steps if world.stage is Stage.MEMBERSHIP else ():
        if step.voters:
            using[step.action.node] = step.voters[-1]
        groups: dict[Configuration, list[str]] = {}
        for node, configuration in using.items():
            groups.setdefault(configuration, []).append(_name(node))
        described[step.action.number] = "  ".join(
            f"{','.join(names)} {one}" for one, names in groups.items()
        )
    return described


def _storm(failure: Result) -> list[Step | str]:
    run, steps = failure.run, failure.world.steps
    # The first starts are shown only if one of them failed.
    storm = steps[run.size : run.size + len(run.actions)] if len(steps) > run.size else steps[-1:]
    # In a stall, a timer that expires and is not set again may be the cause.
    parts: list[Step | str] = [
        one
        for one in storm
        if one is steps[-1] or not _is_idle(one) or (run.calm and not one.effects)
    ]
    if len(parts) > ROWS_MAX:
        parts[ROWS_MAX // 3 : -2 * ROWS_MAX // 3] = [f"{len(parts) - ROWS_MAX} more steps"]
    return parts


def _calm(failure: Result) -> Iterator[Step | str]:
    if failure.calm is None:
        return
    names = ", ".join(map(_name, failure.run.calm))
    if failure.world.stage is Stage.MEMBERSHIP:
        yield "From here on, there are no faults. Non-voters stop once the voters agree."
    else:
        yield f"From here on, there are no faults, and only {names} are running."
    yield f"Their timers: {_timers(failure.calm.first_timers)}"
    steps = failure.world.steps[failure.calm.first_step :]
    busy = [one for one in steps if not (_is_idle(one) and one.effects)]
    novel: dict[object, int] = {}
    for position, step in enumerate(busy):
        novel.setdefault(_shape(step), position)
    # The last request is the one that went unanswered.
    asked = [at for at, one in enumerate(busy) if _KINDS[one.action.kind] is Kind.ASKED][-1:]
    previous = -1
    for at in sorted({*list(novel.values())[-NOVEL_ROWS:], *asked, *range(len(busy))[-LAST_ROWS:]}):
        if (gap := at - previous - 1) > 0:
            yield f"{gap} more step{'s' * (gap > 1)}"
        yield busy[previous := at]


def _timers(timers: dict[int, dict[str, float]]) -> str:
    def of(node: int) -> str:
        return ", ".join(f"{name!r} {ms:.0f} ms" for name, ms in sorted(timers[node].items()))

    return "; ".join(f"n{node} {of(node) or 'none'}" for node in timers)


def _shape(step: Step) -> object:
    """Return what *step* has in common with steps that differ only in servers and numbers."""

    def of(message: object) -> object:
        return type_of(message), getattr(message, "success", getattr(message, "vote_granted", None))

    action = step.action
    calls = frozenset(
        of(one.arguments[1]) if one.method == "send" else one.method for one in step.effects
    )
    return action.kind, action.timer, action.packet and of(action.packet.message), calls


def _is_idle(step: Step) -> bool:
    """Return whether *step* is a timeout that did nothing, except to set the same timer again."""
    timer = step.action.timer
    has_acted = any("timer" not in one.method or one.arguments[0] != timer for one in step.effects)
    return step.action.kind == "timeout" and not (has_acted or step.printed)


def _rows(
    step: Step, numbers: dict[int, int], logs: dict[int, Log], hidden: set[str]
) -> Iterator[Row]:
    """Yield the row of the action of *step*, and a row for each thing that the server did."""
    action, source = step.action, None
    label = f"{len(numbers):>2}. {describe_action(step)}"
    if action.packet:
        source, origin = _name(action.packet.sender), numbers.get(action.packet.origin[0])
        label += f", sent in row {origin}" if origin and origin < len(numbers) - 1 else ""
    label += f", at {step.time:.0f} ms" if step.time else ""
    details = [f"prints: {line[:200]}" for line in step.printed.splitlines()[:20]]
    details += _describe_effects([one for one in step.effects if one.method not in hidden])
    if step.logs and step.logs != logs:
        shown = (f"{_name(node)} [{describe_log(log)}]" for node, log in step.logs.items())
        details.append(f"logs: {'  '.join(shown)}")
    leaders, at = frozenset(map(_name, step.leaders)), (_name(action.node),)
    yield Row(_KINDS[action.kind], label, at, source, leaders=leaders, is_named=True)
    yield from (Row(Kind.REMARK, f"      {one}", (), leaders=leaders) for one in details)


def _describe_effects(effects: Sequence[Effect]) -> list[str]:
    """Describe what a server did, in order. Equal messages in a row share a line."""
    lines = [""]
    for effect in effects:
        line = describe_effect(effect)
        message, _, peer = line.rpartition(" ")
        if effect.method == "send" and lines[-1].startswith(f"{message} n"):
            lines[-1] += f", {peer}"
        elif effect.method == "apply" and lines[-1].startswith("applies"):
            lines[-1] += line.removeprefix("applies")
        elif line != lines[-1]:
            lines.append(line)
    del lines[0]
    return lines if len(lines) <= ROWS_MAX // 4 else [*lines[:8], "...", *lines[-4:]]


def _name(node: int) -> NodeId:
    return NodeId(f"n{node}")
