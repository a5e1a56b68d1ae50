"""The checker of a lock whose every acquire uses a new owner name.

Because the names are unique, no search is needed. An owner definitely holds the lock from the
acknowledgement of its acquire until it sends the release that may have taken effect. No two such
periods may overlap. An acquire with an unknown outcome matters only if a release of that owner
succeeded. The owner then held the lock at some moment of that release, so the release must not lie
inside another owner's period. Gibbons and Korach (1997) check registers in the same way.

The model `mutex` checks the locks of Jepsen's histories, which have no owners.
"""

from bisect import bisect_left
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from math import inf
from typing import Final

from jepsen_lite.checkers.evidence import (
    conclude,
    end_of,
    finding,
    is_failed,
    is_ok,
    mention,
    named,
)
from jepsen_lite.history import History, MalformedHistory, Operation
from jepsen_lite.outcome.verdict import Check, Finding
from jepsen_lite.support.values import counted, show

NOT_HELD: Final = "not-held"
"""The error of a release which found that its owner did not hold the lock."""


@dataclass(frozen=True, slots=True)
class _Period:
    """The time from the acknowledgement of *acquire* until *release* was sent, if it ever was."""

    acquire: Operation
    release: Operation | None

    @property
    def start(self) -> int:
        return end_of(self.acquire)

    @property
    def end(self) -> float:
        return inf if self.release is None else self.release.invoked_at


def check(history: History) -> Check:
    """Check that the lock had at most one owner at a time, who kept it until releasing it."""
    periods: list[_Period] = []
    witnesses: list[tuple[Operation, Operation]] = []
    lost: list[tuple[Operation, Operation]] = []
    unexpected: list[Sequence[Operation]] = []
    for acquire, *releases in _by_owner(history):
        done = list(filter(is_ok, releases))
        if len(done) > (0 if is_failed(acquire) else 1):
            unexpected.append((acquire, *done[:2]))
        elif is_ok(acquire):
            indefinite = [release for release in releases if not release.definite]
            period = _Period(acquire, next(iter(done or indefinite), None))
            denials = [r for r in releases if _found_not_held(r) and r.invoked_at < period.end]
            periods.append(_Period(acquire, denials[0]) if denials else period)
            lost += [(acquire, denial) for denial in denials[:1]]
        elif done:
            witnesses.append((acquire, done[0]))
    periods.sort(key=lambda period: period.start)
    findings = [*_overlaps(periods, witnesses), *_losses(lost), *_wrong_releases(unexpected)]
    acquired = len(periods) + len(witnesses)
    return conclude(
        "lock",
        history.operations,
        findings,
        passed=f"The lock was acquired {acquired:,} times, and never had two owners at once.",
        details={"acquired": acquired},
    )


def _found_not_held(release: Operation) -> bool:
    completion = release.completion
    return completion is not None and is_failed(release) and completion.error == NOT_HELD


def _owner(operation: Operation) -> str:
    value = operation.invoke.value
    owner = value.get("owner") if isinstance(value, Mapping) else None
    if not isinstance(owner, str):
        raise MalformedHistory(
            operation.invoked_at,
            f'the value must be like {{"owner": "c1.7"}}, not {show(value)}; '
            "use the model mutex for a lock without owners",
        )
    return owner


def _by_owner(history: History) -> list[list[Operation]]:
    """Return the operations of each owner: its acquire, and then its releases."""
    owners: dict[str, list[Operation]] = {}
    for operation in named(history, "acquire", "release"):
        earlier = owners.setdefault(_owner(operation), [])
        follows = bool(earlier) and (earlier[-1].completed_at or inf) < operation.invoked_at
        if not (follows if operation.f == "release" else not earlier):
            raise MalformedHistory(
                operation.invoked_at,
                f"the owner {show(_owner(operation))} must send one acquire and then its "
                "releases, one at a time",
            )
        earlier.append(operation)
    return list(owners.values())


def _overlaps(
    periods: Sequence[_Period], witnesses: Sequence[tuple[Operation, Operation]]
) -> Iterator[Finding]:
    """Find the owners that held the lock during the period of another owner."""
    longest: list[_Period] = []  # Item n is the period that ends last among the first n + 1.
    clashes: list[tuple[_Period, tuple[Operation, ...]]] = []
    for period in periods:
        if longest and longest[-1].end > period.start:
            clashes.append((longest[-1], (period.acquire,)))
        longest.append(period if not longest or period.end > longest[-1].end else longest[-1])
    for acquire, release in witnesses:
        before = bisect_left(periods, release.invoked_at, key=lambda period: period.start)
        if before and longest[before - 1].end > end_of(release):
            clashes.append((longest[before - 1], (acquire, release)))
    for holder, intruder in clashes[:1]:
        first, second = show(_owner(holder.acquire)), show(_owner(intruder[-1]))
        until = f"{first} never released it."
        if holder.release is not None:
            until = f"{first} kept it until {mention(holder.release)}."
        yield finding(
            "two-owners",
            f"The lock was granted {counted(len(clashes), 'time')} while another owner held it.",
            (holder.acquire, *filter(None, [holder.release]), *intruder),
            f"{mention(holder.acquire)} gave the lock to {first}.",
            f"The owner {until}",
            f"In the meantime, {mention(intruder[-1])} succeeded for {second}.",
            instances=(operations[0] for _, operations in clashes),
        )


def _losses(lost: Sequence[tuple[Operation, Operation]]) -> Iterator[Finding]:
    for acquire, release in lost[:1]:
        yield finding(
            "lost",
            f"{counted(len(lost), 'owner')} lost the lock without releasing it.",
            (acquire, release),
            f"{mention(acquire)} gave the lock to {show(_owner(acquire))}.",
            f"{mention(release)} found that this owner did not hold it.",
            instances=(other for other, _ in lost),
        )


def _wrong_releases(unexpected: Sequence[Sequence[Operation]]) -> Iterator[Finding]:
    for proof in unexpected[:1]:
        acquire, release = proof[0], proof[-1]
        yield finding(
            "unexpected",
            f"{counted(len(unexpected), 'owner')} released the lock without holding it.",
            proof,
            f"{mention(release)} succeeded for {show(_owner(release))}.",
            f"{mention(acquire)} had failed."
            if is_failed(acquire)
            else f"{mention(proof[1])} had already released the lock.",
        )
