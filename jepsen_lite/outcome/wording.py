"""The words for a verdict and its gaps, which runs, campaigns and crash tests share."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from jepsen_lite.outcome.gaps import Gap, GapCode, GapEffect, in_order, with_effect
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.support.values import join_names

LABELS: Final = {
    GapEffect.VOIDS: "inconclusive",
    GapEffect.NARROWS: "gap",
    GapEffect.INFORMS: "not tested",
}
"""The word that starts the row of a gap."""

_SUBJECTS_MAX: Final = 4

_FOR_LACK_OF_TIME: Final = frozenset({GapCode.NOT_REACHED, GapCode.OVER_BUDGET, GapCode.SAMPLED})


def headline_of(
    verdict: Verdict, gaps: Sequence[Gap], *, passed: str, test: str = "The run"
) -> str:
    """Return the first line for a *test* without a finding. *passed* is that of a plain pass."""
    voiding, narrowing = with_effect(gaps, GapEffect.VOIDS), with_effect(gaps, GapEffect.NARROWS)
    missed = [f"missed the planted bug {gap.subject}" for gap in narrowing if _is_plant(gap)]
    if voiding:
        also = "".join(f"{clause}, and " for clause in missed)
        return sentence(f"{test} {also}is inconclusive: {voiding[0].reason}")
    if not narrowing:
        return passed
    if subjects := list(dict.fromkeys(gap.subject for gap in narrowing if not _is_plant(gap))):
        if len(subjects) > _SUBJECTS_MAX:
            subjects[_SUBJECTS_MAX - 1 :] = [f"{len(subjects) - _SUBJECTS_MAX + 1} more"]
        missed.append(f"did not cover {join_names(subjects, 'and')}")
    outcome = "passed in part" if verdict is Verdict.TRUE else "is inconclusive with --fail-on-gaps"
    return sentence(f"{test} {outcome}: it found no violation, but it {', and '.join(missed)}")


def verdict_line(verdict: Verdict, gaps: Sequence[Gap]) -> str:
    """Return the last line of a summary. Programs rely on its start, up to the comma."""
    is_narrowed = bool(with_effect(gaps, GapEffect.NARROWS))
    if verdict is Verdict.FALSE:
        words = "FAILED: a violation was found"
    elif verdict is Verdict.TRUE and is_narrowed:
        words = "passed in part: no violation was found, but the test has gaps"
    elif verdict is Verdict.TRUE:
        words = "passed: no violation was found"
    elif is_narrowed and not with_effect(gaps, GapEffect.VOIDS):
        words = "inconclusive: the test has gaps, and --fail-on-gaps accepts none"
    else:
        words = "inconclusive: the test neither passed nor found a violation"
    return f"verdict: {verdict.value}, {words}"


def worth_reading(verdict: Verdict, gaps: Sequence[Gap]) -> list[Gap]:
    """Return *gaps* without those that would mislead.

    A violation stands although the test was incomplete. A test that was stopped did not need a
    higher time limit. And if it was stopped for a reason that has a gap of its own, letting it
    finish is not the remedy.
    """
    voiding = with_effect(gaps, GapEffect.VOIDS)
    if any(gap.code is GapCode.STOPPED for gap in voiding):
        gaps = [gap for gap in gaps if gap.code not in _FOR_LACK_OF_TIME]
    if verdict is Verdict.FALSE:
        return [gap for gap in gaps if gap not in voiding]
    voided = {gap.subject for gap in voiding if gap.code is GapCode.MACHINE_PREVENTS}
    gaps = [gap for gap in gaps if gap in voiding or gap.subject not in voided]  # the same cause
    has_cause = voiding and voiding[0].code is not GapCode.STOPPED
    return [gap for gap in gaps if not (has_cause and gap.code is GapCode.STOPPED)]


def gap_rows(gaps: Iterable[Gap], after_label: str = "", *, said: str = "") -> Iterator[str]:
    """Yield the rows for *gaps*. Those that affect the verdict end with their code, to look up.

    A row leaves out a reason that is in *said*.
    """
    for gap in merged(gaps):
        code = "" if gap.effect is GapEffect.INFORMS else f" [{gap.code}]"
        yield f"{LABELS[gap.effect]}{after_label}: {describe_gap(gap, said)}{code}"


def untested_sentences(gaps: Iterable[Gap]) -> tuple[str, ...]:
    """Return the field `untested` of a result, which describes the gaps that allow a pass."""
    return tuple(describe_gap(gap) for gap in merged(gaps) if gap.effect is not GapEffect.VOIDS)


def merged(gaps: Iterable[Gap]) -> Iterator[Gap]:
    """Yield *gaps* in order, and combine those that differ only in their subject.

    Of gaps with the same words, only the gravest is kept.
    """
    distinct: dict[tuple[str, str, str], Gap] = {}
    for gap in in_order(gaps):
        distinct.setdefault((gap.subject, gap.reason, gap.remedy), gap)
    subjects: dict[Gap, list[str]] = {}
    for gap in distinct.values():
        subjects.setdefault(replace(gap, subject=""), []).append(gap.subject)
    for gap, names in subjects.items():
        yield replace(gap, subject=join_names(names, "and"))


def describe_gap(gap: Gap, said: str = "") -> str:
    """Return the subject of *gap*, its reason unless that is in *said*, and its remedy."""
    remedy = gap.remedy and f" {sentence(gap.remedy[0].upper() + gap.remedy[1:])}"
    reason = gap.reason.partition("\n")[0]  # Lines of a log may follow.
    if remedy and is_said(reason, said):
        return sentence(f"{gap.subject}: {gap.remedy}")
    return sentence(f"{gap.subject}: {reason}") + remedy


def is_said(text: str, said: str) -> bool:
    """Return whether *said* contains *text*, apart from case, spacing and the final period."""
    return sentence(text)[:-1].lower() in sentence(said).lower()


def sentence(text: str) -> str:
    """Return *text* in one line, with a final period."""
    return " ".join(text.split()).removesuffix(".") + "."


def _is_plant(gap: Gap) -> bool:
    return gap.code is GapCode.PLANT_MISSED
