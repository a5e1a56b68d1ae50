"""The `once` check: acknowledged writes are never lost, and failed writes never take effect.

If a key is written often, a lost write can go unnoticed because the next write overwrites it. This
check therefore uses keys that are written only once. Each key is read after the faults have healed.
The key exists if and only if its write took effect.
"""

from __future__ import annotations

from jepsen_lite.history import EventType, Operation
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Verdict, check_with_gaps, listed
from jepsen_lite.support.values import counted
from jepsen_lite.targets.huffleraft.run_checks.run_data import RunData
from jepsen_lite.workload.generators import is_once

NAME = "once"


def check_once(run: RunData) -> Check:
    """Compare the final value of each write-once key with the outcome of its write."""
    final = {
        one.key: one.completion.value
        for one in run.history.operations
        if one.f == "read" and _is_final(one) and one.completion is not None
    }
    wrong: list[str] = []
    outcomes = dict.fromkeys(EventType, 0)
    unread = 0
    for write in run.history.operations:
        if write.f != "write" or not is_once(write.key):
            continue
        end = EventType.INFO if write.completion is None else write.completion.type
        outcomes[end] += 1
        if write.key not in final:
            unread += 1
            continue
        found = final[write.key]
        if found not in {None, write.invoke.value}:
            wrong.append(f"{write.key} holds {found}, which was never written")
        elif end is EventType.OK and found is None:
            wrong.append(f"{write.key} was acknowledged {_where(write)} but is missing")
        elif end is EventType.FAIL and found is not None:
            wrong.append(f"{write.key} exists although its write definitely failed")
    details = {"acknowledged": outcomes[EventType.OK], "unread": unread, "wrong": wrong[:100]}
    if wrong:
        return Check(NAME, Verdict.FALSE, f"{counted(len(wrong), 'key')}: {listed(wrong)}", details)
    if unread:
        reason = f"the final read of {counted(unread, 'key')} failed"
        gap = Gap(GapCode.FINAL_STATE_UNREAD, NAME, reason, "read the nodes' logs")
        return check_with_gaps(NAME, [gap], details=details)
    if not outcomes[EventType.OK]:
        gap = Gap(GapCode.LOW_LOAD, NAME, "no write-once key was acknowledged")
        return check_with_gaps(NAME, [gap], details=details)
    message = (
        f"every acknowledged write-once key is present ({outcomes[EventType.OK]}), and every "
        f"failed one is absent ({outcomes[EventType.FAIL]}); "
        f"{outcomes[EventType.INFO]} had an unknown outcome"
    )
    return Check(NAME, Verdict.TRUE, message, details)


def _is_final(operation: Operation) -> bool:
    completion = operation.completion
    return completion is not None and completion.type is EventType.OK and bool(
        completion.extra.get("final")
    )  # fmt: skip


def _where(operation: Operation) -> str:
    extra = operation.completion.extra if operation.completion else {}
    return f"by {extra.get('served_by')} in term {extra.get('term')}"
