"""Validate the events of a history, and pair invocations with their completions.

A malformed history gets no verdict. If a process has two operations in flight, or a completion does
not match its invocation, the test harness has a bug. If the checker guessed what the harness meant,
it would check a history that never happened. So this module enforces every rule, and each error
names the offending line.

The rules are:

- Each line has the required fields, with the right types.
- Its `f` and `key` are valid for the model.
- It either invokes an operation on an idle process or completes that process's pending operation.
- If a completion repeats a field of its invocation, the two values match.
- A process id is not reused after `info`, because that operation may still be in flight.

Jepsen's files break the last two rules in harmless ways, so a *lenient* grammar allows a process to
continue after `info`, and ignores the value of a completion that is not `ok`.
"""

import sys
from typing import Any, Final, NoReturn

from jepsen_lite.history import registers
from jepsen_lite.history.event import FIELDS, NEMESIS, Event, EventType, Process
from jepsen_lite.history.keyed import split_keyed
from jepsen_lite.history.malformed import MalformedHistory
from jepsen_lite.history.models import Model
from jepsen_lite.history.operation import Operation
from jepsen_lite.history.plain import plain_lines
from jepsen_lite.support.values import is_value, show

_TYPES: Final = {kind.value: kind for kind in EventType}
_INVOKE, _OK, _FAIL, _INFO = EventType
_NO_EXTRA: Final[dict[str, object]] = {}

_TRANSACTION: Final = "txn"
"""The operation of a free-form event that has no `f`. Elle's histories often leave it out."""

_TIME_MAX: Final = (1 << 63) - 1
"""The largest valid timestamp in nanoseconds (292 years).

There is a limit because the report converts timestamps to floats.
"""


class Grammar:
    """Validates the lines of one history in order, and pairs them into operations.

    Each invocation appends an entry to `operations`, and the matching completion updates that
    entry. `backwards` lists the lines whose timestamp is earlier than the one before it. If the
    first operation belongs to the model *otherwise*, that model replaces *model*.
    """

    def __init__(self, model: Model, otherwise: Model | None = None) -> None:
        self.model = model
        self.lenient = model.free_form
        self.events: list[Event] = []
        self.operations: list[Operation] = []
        self.nemesis: list[Event] = []
        self.backwards: list[int] = []
        self._otherwise = otherwise
        self._open: dict[Process, Operation] = {}
        self._retired: dict[Process, int] = {}
        self._keyed_values = False
        self._time = 0

    def read(self, line: int, record: object) -> Event | None:
        """Validate and add *record*, the decoded JSON on line number *line*.

        Return its event, or None if it belongs to the nemesis. Raise `MalformedHistory` if it is
        invalid.
        """
        if not isinstance(record, dict):
            _reject(line, f"expected one JSON object, not {show(record)}")
        if record.get("process") == NEMESIS:
            self.nemesis.append(_fault(record))
            return None
        event = _event(line, record)
        if event.process in self._retired:
            _reject(
                line,
                f"process {show(event.process)} cannot be reused, because its operation on line "
                f"{self._retired[event.process]} has an unknown outcome; use a new process id",
            )
        if event.type is _INVOKE:
            self._invoke(line, record, event)
        else:
            self._complete(line, record, event)
        if event.time:
            if event.time < self._time:
                self.backwards.append(line)
            self._time = event.time
        self.events.append(event)
        return event

    def read_batch(self, first_line: int, records: list[Any]) -> None:
        """Do what `read` does for each of *records*, which are on consecutive lines, but faster.

        Most lines invoke a read or a write, or complete it with `ok`. This method adds such a line
        itself if it is clearly valid, and gives every other line to `read`.
        """
        is_plain = self.operations and not self.model.free_form
        plain = plain_lines(records) if is_plain else []
        if not plain:
            for line, record in enumerate(records, first_line):
                self.read(line, record)
            return
        extra_names = sorted(set().union(*records) - FIELDS)
        pending, retired = self._open, self._retired
        keyed = self.model.keyed or self._keyed_values
        for at, given in enumerate(plain):
            line = first_line + at
            process, f, key, value = given.process, given.f, given.key, given.value
            if self._keyed_values:
                key, value = split_keyed(f, value) or (None, None)
            begun = pending.get(process)
            is_scalar = type(value) is int or type(value) is str
            if begun is None:
                valid = (
                    given.type is _INVOKE
                    and (value is None if f == "read" else f == "write" and is_scalar)
                    and (key is not None) is keyed
                    and process not in retired
                    and process != NEMESIS
                )
            else:
                valid = (
                    given.type is _OK
                    and is_scalar
                    and f == begun.invoke.f
                    and key == begun.invoke.key
                    and (f == "read" or (f == "write" and value == begun.invoke.value))
                )
            if not valid or given.error is not None or not self._time <= given.time <= _TIME_MAX:
                self.read(line, records[at])
                continue
            event = object.__new__(Event)  # This is much faster than a call with keywords.
            event.process, event.type, event.value = process, given.type, value
            event.f, event.key = "read" if f == "read" else "write", key
            event.time = self._time = given.time
            event.error = event.observed = None
            event.extra = _pick(records[at], extra_names) if extra_names else _NO_EXTRA
            self.events.append(event)
            if begun is None:
                operation = pending[process] = Operation(event, line)
                self.operations.append(operation)
            else:
                del pending[process]
                begun.completion, begun.completed_at = event, line

    def _invoke(self, line: int, record: dict[str, Any], event: Event) -> None:
        if not self.operations:
            self._detect_format(event)
        if event.f not in self.model.functions:
            self._check_function(line, record, event)
        if not self.model.free_form:
            self._check_register_call(line, record, event)
        if event.process in self._open:
            _reject(
                line,
                f"process {show(event.process)} invokes an operation, but the one it invoked "
                f"on line {self._open[event.process].invoked_at} has not completed",
            )
        operation = self._open[event.process] = Operation(event, line)
        self.operations.append(operation)

    def _detect_format(self, first: Event) -> None:
        """Choose the model, and decide whether values hold keys, from the *first* invocation."""
        if self._otherwise is not None and first.f in self._otherwise.functions:
            self.model = self._otherwise
            self.lenient |= self.model.free_form
        if not self.model.free_form and first.key is None:
            self._keyed_values = split_keyed(first.f, first.value) is not None

    def _check_function(self, line: int, record: dict[str, Any], event: Event) -> None:
        model = self.model
        if "f" not in record:
            if not model.free_form:
                _reject(line, "the field 'f' is missing")
            event.f = _TRANSACTION
        if model.functions and event.f not in model.functions:
            known = ", ".join(sorted(model.functions))
            reason = f"the {model.name} model has no operation {show(event.f)}; it supports {known}"
            _reject(line, reason)

    def _check_register_call(self, line: int, record: dict[str, Any], event: Event) -> None:
        model = self.model
        if self._keyed_values:
            self._take_key_from_value(line, event)
        elif model.keyed and event.key is None:
            reason = "requires the field 'key', or values of the form [key, value]"
            _reject(line, f"the {model.name} model {reason}")
        elif not model.keyed and event.key is not None:
            _reject(line, f"the {model.name} model does not allow the field 'key'; use kv")
        if event.value is None and event.f in {"write", "cas"}:
            _require(line, record, "value")
            if self.lenient and event.f == "write":  # Knossos has no other way to delete.
                event.f = "delete"
        event.value = registers.argument(line, event.f, event.value)

    def _take_key_from_value(self, line: int, event: Event) -> None:
        keyed = split_keyed(event.f, event.value)
        if keyed is None:
            first = self.operations[0].invoked_at
            _reject(line, f"expected [key, value], as on line {first}, not {show(event.value)}")
        event.key, event.value = keyed

    def _complete(self, line: int, record: dict[str, Any], event: Event) -> None:
        begun = self._open.pop(event.process, None) or self._without_invocation(line, record, event)
        invoke = begun.invoke
        if "f" not in record:
            event.f = invoke.f
        if "key" not in record:
            event.key = invoke.key
        if not self.model.free_form:
            self._check_register_result(line, record, event, begun)
        elif event.f != invoke.f or event.key != invoke.key:
            _disagree(line, begun, _describe(event))
        elif "value" not in record or (event.value is None and event.type is not _OK):
            event.value = invoke.value
        if event.f == "cas" and event.type is _FAIL:
            event.observed = registers.observed(line, record)
        if event.type is _INFO and not self.lenient:
            self._retired[event.process] = begun.invoked_at
        begun.completion, begun.completed_at = event, line

    def _without_invocation(self, line: int, record: dict[str, Any], event: Event) -> Operation:
        """Add an operation for a completion that has no invocation. Only a transaction may."""
        if not self.model.free_form or record.get("f", _TRANSACTION) != _TRANSACTION:
            _reject(
                line,
                f"{event.type.value!r} has no invocation: process {show(event.process)} has no "
                "operation in flight",
            )
        self._check_function(line, record, event)
        self.operations.append(Operation(event, line))
        return self.operations[-1]

    def _check_register_result(
        self, line: int, record: dict[str, Any], event: Event, begun: Operation
    ) -> None:
        invoke = begun.invoke
        if self.lenient and event.type is not _OK:
            event.value = None
        if self._keyed_values and event.value is not None:
            self._take_key_from_value(line, event)
        if self.lenient and invoke.f == "delete" and event.f == "write":
            event.f = "delete"
        if event.f != invoke.f or event.key != invoke.key:
            _disagree(line, begun, _describe(event))
        if event.f == "read" and event.type is _OK:
            if "value" not in record:
                _require(line, record, "value")
            registers.check_read(line, event.value)
            return
        value = event.value
        if value is not None and registers.argument(line, event.f, value) != invoke.value:
            _disagree(line, begun, f"value {show(value)}")
        event.value = invoke.value


def _event(line: int, record: dict[str, Any]) -> Event:
    """Check the field types of *record* and build its event. An unusable `time` becomes 0."""
    get = record.get
    process, kind, f, key = get("process"), get("type"), get("f", ""), get("key")
    time, error = get("time"), get("error")
    if type(process) is not int and type(process) is not str:
        _require(line, record, "process", "type")
        _reject(line, f"process must be an integer or a string, not {show(process)}")
    if type(kind) is not str or kind not in _TYPES:
        _require(line, record, "type")
        _reject(line, f"type must be invoke, ok, fail or info, not {show(kind)}")
    if type(f) is not str:
        _reject(line, f"f must be a string, not {show(f)}")
    if key is not None and not is_value(key):
        _reject(line, f"key must be a string or an integer, not {show(key)}")
    return Event(
        process=process,
        type=_TYPES[kind],
        f=sys.intern(f),
        key=key,
        value=get("value"),
        time=time if type(time) is int and abs(time) <= _TIME_MAX else 0,
        # Any error is accepted; only "mismatch" affects the check.
        error=error if error is None or type(error) is str else show(error),
        extra=_NO_EXTRA
        if FIELDS.issuperset(record)
        else _pick(record, sorted(record.keys() - FIELDS)),
    )


def _pick(record: dict[str, Any], names: list[str]) -> dict[str, Any]:
    picked = {}
    for name in names:
        if name in record:
            picked[name] = record[name]
    return picked


def _fault(record: dict[str, Any]) -> Event:
    """Build the event for a line of the nemesis, which may hold anything."""
    fields = {"f": str(record.get("f", "")), "value": record.get("value")}
    return _event(0, {"process": NEMESIS, "type": "info", "time": record.get("time"), **fields})


def _require(line: int, record: dict[str, Any], *names: str) -> None:
    for name in names:
        if name not in record:
            _reject(line, f"the field {name!r} is missing")


def _disagree(line: int, begun: Operation, what: str) -> NoReturn:
    _reject(
        line,
        f"the completion is for {what}, but line {begun.invoked_at} invoked "
        f"{_describe(begun.invoke)} with value {show(begun.invoke.value)}",
    )


def _describe(event: Event) -> str:
    return event.f if event.key is None else f"{event.f} of key {show(event.key)}"


def _reject(line: int, reason: str) -> NoReturn:
    raise MalformedHistory(line, reason)
