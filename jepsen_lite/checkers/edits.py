"""Judge the updates and deletions of the model `objects` by what the object shows at the end.

An object gets at most one `edit`. Its value lists one or two `Step`s, which are sent at once, and
its result has the HTTP status of each, or null. A later `read` returns the list of the markers that
the object shows, which is empty if the object is gone.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final, Self

import msgspec

from jepsen_lite.checkers.evidence import is_ok, mention, result_of
from jepsen_lite.history import MalformedHistory, Operation

LOST_UPDATE: Final = "lost-update"

REPAIR: Final = (
    "The usual cause is a handler that loads the object and saves all of it, as many ORMs do. "
    "Write only the changed columns, lock the row with SELECT FOR UPDATE, or compare a version in "
    "the UPDATE itself. If the last writer may win, give --allow-lost-updates."
)


class Step(msgspec.Struct, frozen=True, omit_defaults=True):
    """One *request*, of a *kind* such as `PATCH /books/{id}`. An update writes its *marker*."""

    kind: str
    request: str
    marker: int | None = None
    is_whole: bool = False
    """Whether the update may replace what another one has written."""
    is_guarded: bool = False
    """Whether it has an `If-Match` that any other update must invalidate."""

    @property
    def method(self) -> str:
        """The HTTP method."""
        return self.kind.partition(" ")[0]


def name_of_pair(kinds: Iterable[str]) -> str:
    """Return the name for two simultaneous requests of *kinds*."""
    return " beside ".join(sorted(kinds))


@dataclass(frozen=True, slots=True)
class Edit:
    """The *steps* of an edit with their *statuses*, and the markers that were *shown* at the end.

    A step that was not acknowledged may or may not have had its effect, whatever its status.
    """

    steps: list[Step]
    statuses: list[int | None]
    shown: list[int]

    @classmethod
    def parse(cls, edit: Operation, read: Operation) -> Self:
        """Return the operation *edit*, as the final *read* saw it. Raise `MalformedHistory`."""
        try:
            steps = msgspec.convert(edit.invoke.value, list[Step])
            statuses = result_of(edit) if is_ok(edit) else [None] * len(steps)
            shown = msgspec.convert(result_of(read), list[int])
            return cls(steps, msgspec.convert(statuses, list[int | None]), shown)
        except msgspec.ValidationError as error:
            reason = f"this edit or its final read is malformed: {error}"
            raise MalformedHistory(edit.invoked_at, reason) from None

    @property
    def acknowledged(self) -> list[Step]:
        """The writes that got a 2xx."""
        pairs = zip(self.steps, self.statuses, strict=False)
        return [
            step for step, status in pairs if status in range(200, 300) and step.method != "GET"
        ]

    def violation(self) -> str | None:
        """Return the kind of the finding, if no order of the steps leads to what was shown."""
        updates = [step for step in self.acknowledged if step.marker is not None]
        winners = [step for step in self.steps if step.marker in self.shown]
        if not self.shown:
            return None if any(step.method == "DELETE" for step in self.steps) else "lost"
        if any(step.method == "DELETE" for step in self.acknowledged):
            if any(step.method == "PUT" for step in winners):
                return None
            return LOST_UPDATE if winners else "undeleted"
        if sum(step.is_guarded for step in updates) > 1:
            return LOST_UPDATE
        if all(step in winners for step in updates) or any(step.is_whole for step in winners):
            return None
        return LOST_UPDATE if winners else "outdated"

    def describe(self, edit: Operation, read: Operation) -> str:
        """Return a sentence with the requests of *edit*, and what *read* has found."""
        requests = ", and at the same time ".join(
            f"{step.request}, which got {status or 'no response'}"
            for step, status in zip(self.steps, self.statuses, strict=False)
        )
        lacking = [step.marker for step in self.acknowledged if step.marker not in self.shown]
        if not self.shown:
            found = f"{mention(read)} did not find the object"
        elif None in lacking:
            found = f"{mention(read)} still found the object"
        elif lacking:
            found = f"{mention(read)} found the object without {lacking[0]}"
        else:
            found = "both had the same If-Match, so one had to get 412"
        return f"{mention(edit)} sent {requests}. But {found}."
