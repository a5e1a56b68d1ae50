"""Replay the calls of a class that runs on every node, and compare the results.

Its commands must be deterministic. A query need not be, so another answer from the same state is a
fault only if the answer depends on something that the class does not save.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from copy import deepcopy
from dataclasses import dataclass, field
from functools import wraps
from typing import Any, Final

import msgspec

from huffleraft.core import Configuration, Entry
from huffleraft.machine.methods import At
from huffleraft.node.classes.definition import Definition, subclass_of
from huffleraft.node.classes.machine import ClassMachine
from huffleraft.node.classes.messages import (
    SHARE_INITIAL,
    Call,
    Raised,
    Returned,
    decode_result,
    encode_entry,
)
from huffleraft.node.classes.methods import query
from huffleraft.node.classes.placement import EVERY_NODE
from huffleraft.node.classes.values.encoding import CHECKED_SINCE, encode_canonical
from huffleraft.node.classes.values.encoding import encode as packed
from huffleraft.node.codec import levels
from huffleraft.node.machine.commands import Register
from huffleraft.node.machine.format import encode
from huffleraft.node.store.identity import Founding
from huffleraft.node.store.memory import open_memory
from jepsen_lite.targets.huffleraft.replicated_class.observed import OBSERVED, observed
from jepsen_lite.targets.huffleraft.replicated_class.records import Answered, CallRecord, Response

_REPEATS: Final = 30


@dataclass
class Replay:
    """What a replay has found."""

    wrong: list[str] = field(default_factory=list)
    varying: set[str] = field(default_factory=set)
    """The queries that gave another answer, which a clock or chance may explain."""


async def replay(kind: type, answered: Sequence[Answered]) -> Replay | None:
    """Run the calls, which are in log order, on a new object of *kind*.

    Return None if that has other initial values than the cluster had.
    """
    is_old = answered[0][1].mark is None  # Releases before 0.12.0 compared every answer.
    definition, kind = Definition(kind), observed(kind)
    members: dict[str, Any] = {"__runs_on__": EVERY_NODE, "jepsen_lite_forgets": _forgets}
    if is_old and definition.attributes is not None:  # They also took back what a query changed.
        names = (OBSERVED + it for it, one in definition.methods.items() if not one.is_command)
        members |= {name: _on_a_copy(getattr(kind, name)) for name in names}
    kind = subclass_of(kind, members)
    store, _ = await open_memory(found=Founding("n1", "check", None))
    machine = await ClassMachine.open(store, 0, kind=kind)
    level = CHECKED_SINCE if is_old else levels.NEWEST
    founded = Configuration.of({"n1": "n1:1"}, level=level, machine=machine.name)
    await machine.apply([Entry(1, 1, founded)])
    await machine.apply([Entry(1, 2, machine.as_proposed(SHARE_INITIAL, 1, 0.0, level))])
    found = Replay()
    for record, response in answered:
        here, expected = f"{record} at {response.index}", await _run(machine, record, response)
        if response.mark == (0, 0) and response.found != expected.found:
            return None
        if (response.result, response.raised) != (expected.result, expected.raised):
            if record.is_command or is_old or await _saves_too_little(machine, record):
                found.wrong.append(f"{here} returned {response}; expected {expected}")
            else:
                found.varying.add(record.method)
        if response.left and expected.left not in (response.left, ""):
            found.wrong.append(f"{here} left other attributes than in a replay")
    return found


def _on_a_copy(method: Callable[..., str]) -> Callable[..., str]:
    return wraps(method)(lambda self, **arguments: method(deepcopy(self), **arguments))


async def _run(machine: ClassMachine, record: CallRecord, told: Response) -> Response:
    """Run the call *record* at the index and the time that its caller was *told*."""
    asked = encode(Call(OBSERVED + record.method, packed((record.number, record.arguments))))
    # Some log entries, such as session registrations, are not method calls. Apply a placeholder
    # entry at each of their indexes.
    others = range(machine.last_applied + 1, told.index - record.is_command + 1)
    other = encode_entry(encode(Register()), told.time, told.timestamp)
    await machine.apply([Entry(1, index, other) for index in others])
    if record.is_command:
        entry = Entry(1, told.index, encode_entry(asked, told.time, told.timestamp))
        (result,) = await machine.apply([entry])
    else:
        result = await machine.query(asked)
    outcome = decode_result(result)
    assert isinstance(outcome, Returned | Raised), f"{outcome} is not the result of a method call"
    text = outcome.error if isinstance(outcome, Raised) else msgspec.msgpack.decode(outcome.value)
    return Response.from_text(text) or Response(told.index, told.time, raised=text)


async def _saves_too_little(machine: ClassMachine, record: CallRecord) -> bool:
    definition = machine.definition
    if definition.attributes is not None or definition.tables:
        return False
    asked = Call("jepsen_lite_forgets", packed((record.method, record.arguments)))
    outcome = decode_result(await machine.query(encode(asked)))
    return isinstance(outcome, Returned) and outcome.value == packed(True)


@query
def _forgets(self: Any, name: str, arguments: str, at: At = At.FILLED_IN) -> bool:
    """Return whether the query *name* depends on an attribute that `save` and `load` lose.

    Two loaded copies answer it in turn, and only one gets those attributes back.
    """

    def answer(*, is_whole: bool) -> Response:
        copy = type(self)()
        copy.load(self.save())
        for attribute, value in vars(self).items() if is_whole else ():
            with suppress(TypeError):  # A value that cannot be compared is left as it was loaded.
                if encode_canonical(value) != encode_canonical(getattr(copy, attribute, None)):
                    vars(copy)[attribute] = value
        try:
            text = getattr(copy, OBSERVED + name)(0, arguments, at)
        except Exception as error:  # noqa: BLE001  # its name is the response
            text = type(error).__name__
        return msgspec.structs.replace(msgspec.json.decode(text, type=Response), found="")

    pairs = ((answer(is_whole=False), answer(is_whole=True)) for _ in range(_REPEATS))
    first = next(pairs)
    return first[0] != first[1] and all(one == first for one in pairs)
