"""Convert an `ending.json` of an earlier release, which stored sentences instead of codes.

This is the only code that interprets such sentences, so the phrases here must never change.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final

from jepsen_lite.outcome.gaps import Gap, GapCode

_PHRASES: Final = {
    "no node sent anything to another node's public ports": GapCode.NO_PEER_TRAFFIC,
    "this machine": GapCode.MACHINE_CANNOT,
    "had no turn or no effect in time": GapCode.NOT_REACHED,
    "no request was in flight": GapCode.OUT_OF_REACH,
    "no client used the public ports": GapCode.OUT_OF_REACH,
    "Partitions did not affect UDP": GapCode.OUT_OF_REACH,
    "The Raft checks are not run": GapCode.PARTLY_CHECKED,
}

_OLD_FIELDS: Final = {"bypass": GapCode.BYPASSED, "data_elsewhere": GapCode.DATA_ELSEWHERE}

_STOPPED: Final = "the run was stopped"


def upgraded(ending: Mapping[str, Any]) -> dict[str, Any]:
    """Return the parsed *ending* in today's form, which leads to the same verdict."""
    converted = dict(ending)
    if "gaps" not in ending:  # up to 0.5.0
        converted["gaps"] = [gap.to_json() for gap in _gaps(ending)]
        if ending.get("unwritten") == _STOPPED:
            del converted["unwritten"]
    if ending.get("cut_short") and not ending.get("stop"):  # up to 0.6.0
        has_failed = ending["cut_short"] == converted.get("unwritten")
        converted["stop"] = "no-recovery" if has_failed else "unrecorded"
    if isinstance(ending.get("unread"), dict):  # up to 0.6.0
        converted["unread_nodes"] = converted.pop("unread")
    return converted


def gap_of_sentence(sentence: str) -> Gap:
    """Return the gap for an old *sentence* on what a run did not test."""
    codes = (code for phrase, code in _PHRASES.items() if phrase in sentence)
    return Gap(next(codes, GapCode.NOT_APPLICABLE), "part of the plan", sentence)


def _gaps(ending: Mapping[str, Any]) -> Iterator[Gap]:
    for name, code in _OLD_FIELDS.items():
        if ending.get(name):
            yield Gap(code, "faults", ending[name])
    if ending.get("unwritten") == _STOPPED:
        yield Gap(GapCode.STOPPED, "recovery", _STOPPED)
    yield from map(gap_of_sentence, ending.get("untested", ()))
    reason = "an earlier release recorded this run, and did not list everything that it left out"
    yield Gap(GapCode.NOT_SELECTED, "other faults", reason, "see the report's table of faults")
