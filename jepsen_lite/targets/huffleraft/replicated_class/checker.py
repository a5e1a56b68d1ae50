"""The `calls` check, which verifies the results of method calls on a replicated class.

Each result must match what a single local instance returns when it runs the same calls in log
order.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Final

import anyio
import msgspec

from huffleraft.core import Configuration, Entry
from huffleraft.errors import ConfigurationInvalid
from huffleraft.node.classes.encoding import encode as packed
from huffleraft.node.classes.loading import class_named
from huffleraft.node.classes.messages import Call, Raised, Returned, decode_result, encode_entry
from huffleraft.node.classes.table_machine import select_machine_class
from huffleraft.node.codec import levels
from huffleraft.node.machine.commands import Register
from huffleraft.node.machine.format import encode
from huffleraft.node.store.identity import Founding
from huffleraft.node.store.memory import open_memory
from jepsen_lite.outcome.verdict import Check, Verdict, listed
from jepsen_lite.support.values import counted
from jepsen_lite.targets.huffleraft.replicated_class.observed import (
    FILE,
    OBSERVED,
    CallRecord,
    Response,
    observed,
)

NAME: Final = "calls"
_RESPONSES_MIN: Final = 50
"""The verdict is unknown unless at least this many calls got a response."""


def check_calls(folder: Path) -> tuple[Check, ...]:
    """Check the method calls of the run in *folder*. Return () if it had no replicated class.

    Raise ValueError if the class cannot be imported.
    """
    path = folder / FILE
    if not path.exists():
        return ()
    first, *lines = path.read_bytes().splitlines(keepends=True)
    calls = [msgspec.json.decode(line, type=CallRecord) for line in lines if line.endswith(b"\n")]
    name = msgspec.json.decode(first, type=str)
    try:
        kind = class_named(name)
    except ConfigurationInvalid as missing:
        raise ValueError(str(missing)) from None
    answered = [(record, record.told) for record in calls if record.told is not None]
    unanswered = len(calls) - len(answered)
    faults = _check_real_time(answered)
    wrong = anyio.run(_replay, kind, answered) if not faults else []
    if faults or (wrong and not unanswered):
        return (Check(NAME, Verdict.FALSE, listed(faults or wrong), {"wrong": faults or wrong}),)
    if wrong:
        suspects = "the call" if unanswered == 1 else f"one of the {unanswered} calls"
        why = f"{wrong[0]}; the cause may be {suspects} with an unknown outcome"
        return (Check(NAME, Verdict.UNKNOWN, why),)
    if len(answered) < _RESPONSES_MIN:
        why = f"only {counted(len(answered), 'call')} got a response"
        return (Check(NAME, Verdict.UNKNOWN, why),)
    raised = sum(bool(response.raised) for _, response in answered)
    message = (
        f"{len(answered)} calls gave the same results as a replay in log order on one "
        f"instance of {name}; {raised} of them raised an exception"
    )
    return (Check(NAME, Verdict.TRUE, message),)


def _check_real_time(answered: Sequence[tuple[CallRecord, Response]]) -> list[str]:
    """Describe each call whose log index contradicts real-time order.

    Let N be the highest log index that any client had seen when a call was invoked. A query must
    run at index N or later, and a command must run at an index greater than N.
    """
    moments = [(record.begin_ns, False, number) for number, (record, _) in enumerate(answered)]
    moments += [(record.end_ns, True, number) for number, (record, _) in enumerate(answered)]
    latest, faults, least = 0, list[str](), dict[int, int]()
    for _, is_end, number in sorted(moments):
        record, response = answered[number]
        if not is_end:
            least[number] = latest + record.is_command
            continue
        if response.index < least[number]:
            faults.append(
                f"{record} ran at index {response.index}, but was invoked after a client "
                f"had seen index {least[number] - record.is_command}"
            )
        latest = max(latest, response.index)
    return faults


async def _replay(kind: type, answered: Sequence[tuple[CallRecord, Response]]) -> list[str]:
    """Replay the calls in log order on a new instance, and describe each result that differs."""
    kind = observed(kind)
    store, _ = await open_memory(found=Founding("n1", "check", None))
    machine = await select_machine_class(kind).open(store, 0, kind=kind)
    members = Configuration.of({"n1": "n1:1"}, level=levels.NEWEST, machine=machine.name)
    await machine.apply([Entry(1, 1, members)])
    faults = []
    in_log_order = sorted(answered, key=lambda call: (call[1].index, not call[0].is_command))
    for record, response in in_log_order:
        asked = encode(Call(OBSERVED + record.method, packed((record.arguments,))))
        reached = response.index - record.is_command
        if reached < machine.last_applied:
            faults.append(f"{record} ran at index {response.index}, but so did another command")
            continue
        # Some log entries, such as session registrations, are not method calls. Apply a placeholder
        # entry at each of their indexes.
        others = range(machine.last_applied + 1, reached + 1)
        other = encode_entry(encode(Register()), response.time, response.timestamp)
        await machine.apply([Entry(1, index, other) for index in others])
        if record.is_command:
            entry = Entry(1, response.index, encode_entry(asked, response.time, response.timestamp))
            (result,) = await machine.apply([entry])
        else:
            result = await machine.query(asked)
        match decode_result(result):
            case Returned(value=value):
                expected = Response.from_result(*msgspec.msgpack.decode(value))
            case Raised(error=error):
                expected = Response.from_error(error)
            case unfit:
                raise AssertionError(f"{unfit} is not the result of a method call")
        if response != expected:
            faults.append(f"{record} at {response.index} returned {response}; expected {expected}")
    return faults
