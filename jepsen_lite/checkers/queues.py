"""The checkers of a queue. None of them checks the order in which values leave the queue.

- `check` requires each value to be delivered exactly once.
- `check_total` is Jepsen's total-queue, which requires at least once.
- `check_unordered` is Jepsen's unordered-queue, which requires at most once.

A `dequeue` returns one value, and a `drain` returns a list. A value may be enqueued several times.
Its loss can then go unnoticed, because any delivery of that value counts for any of its enqueues.

A `receive` returns a value without removing it, and an `acknowledge` removes the value that it
names. The queue may deliver a value any number of times until an acknowledge has succeeded, and it
must keep the value unless one may have. An unknown outcome then excuses no other value.
"""

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator, Sequence
from typing import Final

from jepsen_lite.checkers.evidence import (
    as_sentences,
    conclude,
    end_of,
    finding,
    identity,
    is_failed,
    is_final,
    is_interim,
    is_ok,
    last_at_each_node,
    last_line_of,
    mention,
    named,
    reject_result,
    result_of,
    sample,
    value_of,
)
from jepsen_lite.history import History, Operation
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Finding
from jepsen_lite.support.values import counted, show

EMPTY_ERRORS: Final = ("empty", "exhausted")
"""The errors with which a dequeue reports an empty queue."""

PROOF_ENQUEUES_MAX: Final = 6
"""The maximum number of enqueues of one value that a finding lists."""


def check(history: History) -> Check:
    """Check that every acknowledged value was dequeued exactly once, and no other value at all.

    A value counts as lost only if the queue was found empty after the last enqueue. Each
    dequeue with an unknown outcome may have taken one value, so it excuses one missing value.
    """
    return _check_drained("queue", history, _Queue(history, trust_failures=True))


def _check_drained(name: str, history: History, queue: "_Queue") -> Check:
    takers = named(history, "dequeue", "drain")
    empty = _last_empty(history)
    emptied_at = 0 if empty is None else empty.invoked_at
    missing = queue.undelivered(acknowledged_before=emptied_at)
    removers = named(history, "dequeue") if queue.has_two_steps else takers
    indefinite = [taker for taker in removers if not taker.definite]
    # A run's own drains take one value each. Any other drain may have taken them all.
    unbounded = any(
        one.f == "drain" and not (is_final(one) or is_interim(one)) for one in indefinite
    )
    lost = missing if len(missing) > len(indefinite) and not unbounded else []
    once = name == "queue"
    findings = [*queue.losses(lost, empty, len(indefinite)), *queue.surplus(with_duplicates=once)]

    unknown = None
    passed = f"{queue.summary()}, and none was lost or duplicated." if once else queue.none_lost()
    details = queue.details(lost)
    gaps = []
    remaining = len(queue.undelivered())
    values = counted(remaining, "acknowledged value was", "acknowledged values were")
    if remaining > len(indefinite) or (remaining and unbounded):
        unknown = _not_drained(remaining)
    elif remaining:
        reason = f"{values} either lost or taken by a dequeue with an unknown outcome"
        remedy = "give the client receive() and acknowledge() in place of dequeue() to see which"
        gaps = [Gap(GapCode.METHOD_LIMIT, "the delivery of every value", reason, remedy)]
        if once:
            details["incomplete"] = as_sentences(gaps)
            passed = (
                f"{queue.summary()}, and none was duplicated. Dequeues with an unknown outcome may "
                f"have taken {counted(remaining, 'more value')}."
            )
        else:
            [unknown] = as_sentences(gaps)
    return conclude(
        name,
        history.operations,
        findings,
        unknown=unknown,
        passed=passed,
        details=details,
        gaps=gaps,
        missing=len(lost if once else missing),
    )


def _not_drained(remaining: int) -> str:
    values = counted(remaining, "acknowledged value was", "acknowledged values were")
    return f"{values} never dequeued, but the queue was not completely drained."


def check_total(history: History) -> Check:
    """Check that every acknowledged value was dequeued, and that no value came from nowhere.

    A value counts as lost only if the queue was found empty at the end. The queue must deliver a
    value again unless a dequeue of it succeeded, so duplicates are allowed.

    In a run, a dequeue with an unknown outcome may have received a value and then removed it. The
    verdict is unknown if that can explain the missing values. Unlike in Jepsen, an enqueue that
    failed must have no effect.
    """
    if named(history, "receive") or any(map(is_final, history.operations)):
        return _check_drained("total-queue", history, _Queue(history, trust_failures=True))
    queue = _Queue(history, trust_failures=False)
    empty = _last_empty(history)
    lost = queue.undelivered(acknowledged_before=empty.invoked_at if empty else 0)
    remaining = len(queue.undelivered())
    return conclude(
        "total-queue",
        history.operations,
        [*queue.losses(lost, empty, 0), *queue.surplus(with_duplicates=False)],
        unknown=_not_drained(remaining) if remaining else None,
        passed=queue.none_lost(),
        details=queue.details(lost),
    )


def check_unordered(history: History) -> Check:
    """Check that each dequeued value was enqueued before, and was not already dequeued."""
    queue = _Queue(history, trust_failures=False)
    return conclude(
        "unordered-queue",
        history.operations,
        list(queue.surplus()),
        passed=f"{queue.summary()}, and none was duplicated.",
        details=queue.details(()),
    )


def _taken(taker: Operation) -> Sequence[object]:
    """Return the values that *taker* received."""
    result = result_of(taker)
    if taker.f != "drain":
        return [result] if is_ok(taker) and result is not None else []
    if isinstance(result, list | tuple):  # A drain that crashed may still list what it received.
        return [] if is_failed(taker) else result
    if is_ok(taker) and result is not None:
        reject_result(taker, "a list of values")
    return []


def _last_empty(history: History) -> Operation | None:
    """Return the operation that found the queue empty at the end, or None if there is none.

    In a run, the final drain at every node must have ended that way. The exception is a node that
    refused every drain, as a standby does. Without such marks, a late replica may seem empty, so
    neither an enqueue nor a delivery may follow.
    """
    takers = named(history, "dequeue", "drain")
    if drains := list(filter(is_final, takers)):
        finals = last_at_each_node(drain for drain in drains if not is_failed(drain))
        emptied = all(is_ok(last) and not _taken(last) for last in finals)
        return finals[-1] if finals and emptied else None
    quiet = last_line_of(named(history, "enqueue"))
    for taker in reversed([one for one in takers if one.invoked_at > quiet]):
        if is_ok(taker):
            return taker if taker.f == "drain" or not _taken(taker) else None
        if is_failed(taker) and taker.completion and taker.completion.error in EMPTY_ERRORS:
            return taker
    return None


class _Queue:
    """The enqueues and the deliveries of each value.

    With *trust_failures*, the value of a failed enqueue must not be delivered.
    """

    def __init__(self, history: History, *, trust_failures: bool) -> None:
        self.enqueues: defaultdict[Hashable, list[Operation]] = defaultdict(list)
        self.failed: dict[Hashable, Operation] = {}
        for enqueue in named(history, "enqueue"):
            if trust_failures and is_failed(enqueue):
                self.failed[identity(enqueue.invoke.value)] = enqueue
            else:
                self.enqueues[identity(enqueue.invoke.value)].append(enqueue)

        self.deliveries: dict[Hashable, list[Operation]] = {}
        self.unexpected: dict[Hashable, Operation] = {}
        self.duplicated: dict[Hashable, int] = {}
        """The values that were delivered too often, each with the number of the first excess."""
        self.has_two_steps = bool(named(history, "receive"))
        self._removals: Counter[Hashable] = Counter()
        """How often each value may have been removed."""
        self._acknowledges: defaultdict[Hashable, list[Operation]] = defaultdict(list)
        """The successful acknowledges of each value."""
        for acknowledge in named(history, "acknowledge"):
            key = identity(acknowledge.invoke.value)
            self._removals[key] += not is_failed(acknowledge)
            if is_ok(acknowledge):
                self._acknowledges[key].append(acknowledge)
        takers = [one for one in named(history, "dequeue", "drain", "receive") if one.completion]
        for taker in sorted(takers, key=end_of):
            for value in _taken(taker):
                self._deliver(identity(value), taker)

    def _deliver(self, key: Hashable, taker: Operation) -> None:
        """Match the nth delivery of a value with its nth enqueue, which must have begun."""
        deliveries = self.deliveries.setdefault(key, [])
        deliveries.append(taker)
        self._removals[key] += taker.f != "receive"
        enqueues, number = self.enqueues.get(key, []), len(deliveries)
        if not enqueues or enqueues[0].invoked_at > end_of(taker):
            self.unexpected.setdefault(key, taker)
        elif self.has_two_steps:
            if len(self._acknowledged_before(key, taker)) >= len(enqueues):
                self.duplicated.setdefault(key, number)
        elif number > len(enqueues) or enqueues[number - 1].invoked_at > end_of(taker):
            self.duplicated.setdefault(key, number)

    def _acknowledged_before(self, key: Hashable, taker: Operation) -> list[Operation]:
        return [one for one in self._acknowledges[key] if end_of(one) < taker.invoked_at]

    def undelivered(self, acknowledged_before: float = float("inf")) -> list[Operation]:
        """Return the acknowledged enqueues that are left over when each removal cancels one."""
        left_over = []
        for key, enqueues in self.enqueues.items():
            due = [e for e in enqueues if is_ok(e) and end_of(e) < acknowledged_before]
            if not due and self.has_two_steps and key in self.deliveries:  # So one took effect.
                due = enqueues[:1] if end_of(self.deliveries[key][0]) < acknowledged_before else []
            left_over += due[self._removals[key] :]
        return left_over

    def losses(
        self, missing: Sequence[Operation], last: Operation | None, excused: int
    ) -> Iterator[Finding]:
        """Yield the finding about the *missing* enqueues. *last* is the last attempt to dequeue."""
        if not missing:
            return
        count = len(missing) - excused
        example = min(missing, key=lambda one: identity(one.invoke.value) in self.deliveries)
        values = counted(count, "acknowledged value was", "acknowledged values were")
        key = identity(example.invoke.value)
        times = len(self.deliveries.get(key, ()))
        sentences = [
            f"{mention(example)} added {show(example.invoke.value)} and was acknowledged.",
            f"That value was dequeued {counted(times, 'time')}, but enqueued more often."
            if times
            else "No dequeue or drain returned it.",
        ]
        if self.has_two_steps:
            sentences[0] = f"{mention(example)} added {show(example.invoke.value)}."
            sentences[1] = (
                f"That value was received {counted(times, 'time')}, but no consumer acknowledged "
                "it. A queue must deliver such a value again within the target's recovery_seconds."
            )
        alike = [e for e in self.enqueues[key] if is_ok(e) and e.invoked_at <= example.invoked_at]
        proof = alike[-PROOF_ENQUEUES_MAX:] or [example, self.deliveries[key][0]]
        if last is not None and last.invoked_at > (example.completed_at or 0):
            sentences.append(f"The queue should have been empty after {mention(last)}.")
            proof.append(last)
        if excused:
            sentences.append(
                f"In all, {len(missing):,} values are missing. Dequeues with an unknown outcome "
                f"can have taken at most {excused:,} of them."
            )
        message = f"{'At least ' if excused else ''}{values} lost."
        yield finding("lost", message, proof, *sentences, instances=() if excused else missing)

    def surplus(self, *, with_duplicates: bool = True) -> Iterator[Finding]:
        """Yield the findings about values that should not have been delivered."""
        for key, taker in list(self.unexpected.items())[:1]:
            enqueue = self.failed.get(key) or next(iter(self.enqueues.get(key, ())), None)
            reason = "No client tried to enqueue it."
            if enqueue is not None:
                problem = "failed" if key in self.failed else "began only later"
                reason = f"{mention(enqueue)} {problem}."
            values = counted(len(self.unexpected), "value")
            yield finding(
                "unexpected",
                f"The queue delivered {values} that had not been enqueued.",
                (taker,) if enqueue is None else (enqueue, taker),
                f"{mention(taker)} returned {show(value_of(key))}.",
                reason,
                instances=self.unexpected.values(),
            )
        for key, number in list(self.duplicated.items())[:1] if with_duplicates else ():
            takers = self.deliveries[key][:number]
            enqueues = [e for e in self.enqueues[key] if e.invoked_at < end_of(takers[-1])]
            proof = takers[-2:]
            reason = (
                f"By then, that value had been enqueued {counted(len(enqueues), 'time')} and "
                f"dequeued {counted(number, 'time')}."
            )
            if self.has_two_steps:
                proof = [self._acknowledged_before(key, takers[-1])[-1], takers[-1]]
                reason = (
                    f"{mention(proof[0])} had already removed that value. If the queue promises "
                    "only at-least-once delivery, use the model total-queue."
                )
            yield finding(
                "duplicated",
                self.duplicates_message(),
                (enqueues[0], *proof),
                f"{mention(takers[-1])} returned {show(value_of(key))}.",
                reason,
                instances=(self.deliveries[k][n - 1] for k, n in self.duplicated.items()),
            )

    def duplicates_message(self) -> str:
        """Return the sentence that reports the duplicates."""
        values = counted(len(self.duplicated), "value was", "values were")
        return f"{values} dequeued more than once."

    def none_lost(self) -> str:
        """Return the message for an at-least-once queue that passed."""
        allowed = f" {self.duplicates_message()} This model allows that." if self.duplicated else ""
        return f"{self.summary()}, and none was lost.{allowed}"

    def summary(self) -> str:
        """Return a clause with the number of deliveries."""
        total = sum(map(len, self.deliveries.values()))
        return f"{counted(total, 'value was', 'values were')} dequeued"

    def details(self, lost: Sequence[Operation]) -> dict[str, object]:
        """Return the counts, and some of the values of each kind."""
        kinds = {
            "lost": [identity(enqueue.invoke.value) for enqueue in lost],
            "unexpected": list(self.unexpected),
            "duplicated": list(self.duplicated),
        }
        details: dict[str, object] = {"dequeued_count": len(self.deliveries)}
        for kind, keys in kinds.items():
            details |= {f"{kind}_count": len(keys), kind: sample(keys)}
        return details
