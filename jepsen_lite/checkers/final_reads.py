"""Find the final reads of an eventually consistent object in a history from another tool.

Only they must be up to date. Maelstrom marks them with `final?` in `history.edn`, but not in
`history.txt`. Without marks, a read may be final if it is the last operation of its process and
began after all writes. It certainly is if not even a failed write followed, and either every
process ends that way, as in Maelstrom, or no other read began after it completed.
"""

from collections.abc import Callable, Collection
from dataclasses import replace

from jepsen_lite.checkers.evidence import end_of, is_failed, is_final, is_ok, last_line_of, named
from jepsen_lite.history import History, Operation
from jepsen_lite.outcome.verdict import Check, Verdict
from jepsen_lite.support.values import counted


def check_with_final_reads(history: History, check: Callable[[History], Check]) -> Check:
    """Mark the final reads of *history* as a run does, and apply *check*.

    The verdict is unknown if it depends on a read that may or may not be final.
    """
    reads = named(history, "read")
    if any(map(is_final, reads)):
        return check(history)
    if marked := [read for read in reads if read.invoke.extra.get("final?") is True]:
        return check(_marked(history, marked))
    certain, possible = _unmarked_final_reads(history)
    result = check(_marked(history, possible))
    if result.valid is Verdict.FALSE and possible != certain:
        result = check(_marked(history, certain))
        message = (
            "The last read of some client is out of date, but the history does not show whether "
            'it is a final read. Check Maelstrom\'s history.edn, or add the field "final": true.'
        )
        if result.valid is not Verdict.FALSE:
            result = replace(result, valid=Verdict.UNKNOWN, message=message)
    if result.valid is not Verdict.TRUE:
        return result
    last = counted(len(possible), "client")
    note = f"No read is marked as final, so the last read of {last} was used."
    return replace(result, message=f"{result.message} {note}")


def note_if_unmarked(check: Check, history: History) -> Check:
    """Add a reservation to each loss that *check* has found, if no read is marked as final."""
    if not check.findings or any(map(_is_marked, history.operations)):
        return check
    note = "No read is marked as final, and a history that was cut off can look the same."
    findings = (
        replace(one, explanation=(*one.explanation, note)) if one.kind == "lost" else one
        for one in check.findings
    )
    return replace(check, findings=tuple(findings))


def _is_marked(operation: Operation) -> bool:
    return is_final(operation) or operation.invoke.extra.get("final?") is True


def certain_final_reads(history: History) -> list[Operation]:
    """Return the successful reads that are marked as final, or else certainly are."""
    reads = named(history, "read")
    marked = list(filter(_is_marked, reads))
    return list(filter(is_ok, marked)) if marked else _unmarked_final_reads(history)[0]


def _unmarked_final_reads(history: History) -> tuple[list[Operation], list[Operation]]:
    """Return the successful reads that are certainly final, and all those that may be."""
    writes = [one for one in history.operations if one.f != "read"]
    quiet = last_line_of(one for one in writes if not is_failed(one))
    # A process whose last operation is indefinite has been replaced by another one.
    last = [one for one in {op.process: op for op in history.operations}.values() if one.definite]
    closing = [one for one in last if one.f == "read" and one.invoked_at > quiet]
    possible = list(filter(is_ok, closing))
    latest = 0 if len(closing) == len(last) else max((r.invoked_at for r in possible), default=0)
    load_end = last_line_of(writes)  # Even a write that failed shows that the load went on.
    return [r for r in possible if r.invoked_at > load_end and end_of(r) > latest], possible


def _marked(history: History, reads: Collection[Operation]) -> History:
    lines = {read.invoked_at for read in reads}
    operations = (
        replace(one, invoke=replace(one.invoke, extra={**one.invoke.extra, "final": True}))
        if one.invoked_at in lines
        else one
        for one in history.operations
    )
    return replace(history, operations=tuple(operations))
