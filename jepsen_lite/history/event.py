"""An event is one line of a history: the invocation or the completion of an operation.

The terms are Jepsen's. A process *invokes* an operation, which completes in one of three ways:

- `ok`: the operation took effect, and the event holds its result.
- `fail`: the operation definitely did not take effect.
- `info`: the outcome is unknown. The operation may take effect once at any later time, or never.

An operation that never completes is treated like `info`.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Final, TypeAlias

from jepsen_lite.masking import mask_passwords
from jepsen_lite.support.values import Key, Observed

Process: TypeAlias = int | str
"""The id of a single-threaded client, which has at most one operation in flight."""

NEMESIS: Final = "nemesis"
"""The process name that Jepsen uses for fault events. The checkers ignore these events."""

MISMATCH: Final = "mismatch"
"""The `error` that marks a cas that found an unexpected value.

The checker ignores every other value of `error`.
"""


class EventType(StrEnum):
    """The type of an event: an invocation, or one of the three outcomes of a completion."""

    INVOKE = "invoke"
    OK = "ok"
    FAIL = "fail"
    INFO = "info"


FIELDS: Final = frozenset(
    {"process", "type", "f", "key", "value", "time", "error", "observed"},
)
"""The fields that the history format defines. Any other field goes into `Event.extra`."""


# Events and operations are not frozen, because a frozen dataclass takes several times as long to
# create. Do not change them.
@dataclass(slots=True, kw_only=True)
class Event:
    """One line of a history. Events are ordered by their position in the history, not by *time*.

    *time* is used only for display. It is in nanoseconds, and all events use the same clock. It is
    0 if the line has no timestamp.

    *extra* holds any other recorded fields, such as `node`, `served_by`, `term`, `index`,
    `attempts`, `session` and `code`. They help to explain a violation, but the linearizability
    verdict never depends on them.
    """

    process: Process
    type: EventType
    f: str
    value: object
    time: int
    key: Key = None
    error: str | None = None
    observed: Observed | None = None
    extra: Mapping[str, object] = field(default_factory=dict)

    def to_json(self) -> dict[str, object]:
        """Return the event as JSON. Raise ValueError if `extra` uses a standard field's name."""
        hidden = FIELDS & self.extra.keys()
        if hidden:
            raise ValueError(f"extra fields must not be named {', '.join(sorted(hidden))}")
        line: dict[str, object] = {
            "process": self.process,
            "type": self.type.value,
            "f": self.f,
        }
        if self.key is not None:
            line["key"] = self.key
        line |= {"value": self.value, "time": self.time}
        if self.error is not None:
            line["error"] = mask_passwords(self.error)
        if self.observed is not None:
            line["observed"] = self.observed.value
        return line | dict(self.extra)
