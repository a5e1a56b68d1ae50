"""Explanations of why certain mutants are not caught by any test.

A mutant is identified by its original and changed line, because mutmut's numbers shift with edits.
"""

from __future__ import annotations

Reasons = dict[tuple[str, str], str]

_CORE: Reasons = {
    (
        "if most_entries <= 0:",
        "if most_entries < 0:",
    ): "a budget of no entries selects an empty range anyway",
    (
        "if has_no_configuration and server.log.bytes_between(first, last) <= byte_limit:",
        "if has_no_configuration and server.log.bytes_between(first, last) < byte_limit:",
    ): "this check is a shortcut, and the loop after it returns the same entries",
    (
        "return replace(server, membership=replace(membership, leaving=leaving), role=role), role",
        "return replace(server, membership=replace(membership, leaving=leaving), ), role",
    ): "the only caller replaces the role again before it is used",
    (
        "first = self.first_index if snapshot is None else snapshot.last_included_index + 1",
        (
            "first = self.first_index if (snapshot is None) or True"
            " else snapshot.last_included_index + 1"
        ),
    ): "the last configuration among the entries before the snapshot's end is the snapshot's own",
    (
        "case _:",
        "",
    ): "no mode reaches this line",
    (
        "return server.configuration.reached_by_quorum(lambda voter: answered.get(voter, 0))",
        "return server.configuration.reached_by_quorum(lambda voter: answered.get(voter, 1))",
    ): "every voter has an entry in `answered`, so the default is never used",
    (
        "begun_before = old.role.reads.begun if isinstance(old.role, Leader) else 0",
        "begun_before = old.role.reads.begun if isinstance(old.role, Leader) else 1",
    ): "a new leader has no reads waiting, so its first step never starts a round",
}

_CHECKERS: Reasons = {
    (
        "earlier = until(calls, (calls[core.culprit].returned or 0) - 1)",
        "earlier = until(calls, (calls[core.culprit].returned or 0) - 2)",
    ): "it may explain a later violation instead of the earliest one",
    (
        "return replace(history, events=in_order, operations=tuple(operations))",
        "return replace(history, operations=tuple(operations))",
    ): "the checkers read a key's operations, and not its events",
    (
        "near = refute_near(Windows(copy), Exhausted(at, 0), nodes_max)",
        "near = refute_near(Windows(copy), Exhausted(at, None), nodes_max)",
    ): "that count of states is never read",
    (
        "if after != state:",
        "if after == state:",
    ): "a gap: it changes only which stale reads `--mutants` injects, which is not a verdict",
    (
        "spent += near.nodes",
        "spent -= near.nodes",
    ): "it gives the search a larger budget, and the search is still exact",
    (
        "return Exhausted(outcome.furthest, spent, outcome.suspects)",
        "return Exhausted(outcome.furthest, None, outcome.suspects)",
    ): "a gap: it breaks the count of states in a result that is unknown",
    (
        "outcome = search(calls, nodes_max - spent)",
        "outcome = search(calls, nodes_max + spent)",
    ): "it gives the search a larger budget, and the search is still exact",
    ("continue", "break"): "it skips a shortcut, and the full search follows",
    (
        "queue = _Queue(history, trust_failures=False)",
        "queue = _Queue(history, trust_failures=None)",
    ): "None is false too",
    (
        "suspects = sorted((last[value] for value in self.stranded), reverse=True)",
        "suspects = sorted((last[value] for value in self.stranded), reverse=False)",
    ): "it changes only where the shortcuts look first",
    (
        "return value if self.watching[value] else _DEAD",
        "return value if (self.watching[value]) or True else _DEAD",
    ): "the search merges fewer states, which is slower and still exact",
    (
        "return _with_key(calls[core.culprit][1], text)",
        "return _with_key(calls[core.culprit][2], text)",
    ): "a gap: it raises an error while explaining a rare kind of violation",
    (
        "if self.budget < 0 or (best and len(best) <= shortest):",
        "if self.budget < 0 and (best and len(best) <= shortest):",
    ): "the search for a smaller example goes on for longer",
    (
        "if len(undecided) in (0, len(choices)):",
        "if len(undecided) in (1, len(choices)):",
    ): "it stops early with one pair left, which the guesses then examine",
}

_EVIDENCE: Reasons = {
    (
        "first_end = min(ends, default=inf)",
        "first_end = min(ends, default=None)",
    ): "a gap: it raises an error on a run without faults",
    (
        'return Check("faults", Verdict.UNKNOWN, message)',
        "return Check(None, Verdict.UNKNOWN, message)",
    ): "a gap: the check loses its name, and keeps its verdict",
    (
        "since_ns = under_faults_ns(faults, ending.faults_begin_ns)",
        "since_ns = under_faults_ns(faults, None)",
    ): "a gap: it raises an error on a run without faults",
    (
        'since = "after the middle of the first fault" if faults else when',
        'since = "after the middle of the first fault" if (faults) or True else when',
    ): "it changes only the wording for a run without faults",
    (
        "return min(middles, default=default)",
        "return min(middles, default=None)",
    ): "a gap: it raises an error on a run without faults",
    (
        "longest = max(seconds((one.end_ns or 0) - one.begin_ns) for one in unproven)",
        "longest = max(seconds((one.end_ns or 1) - one.begin_ns) for one in unproven)",
    ): "it changes a duration in a message by a nanosecond",
    (
        (
            "writers = max(writers, min(1, activity.writes))"
            "  # Other checks report if none ever succeeded."
        ),
        (
            "writers = max(writers, min(2, activity.writes))"
            "  # Other checks report if none ever succeeded."
        ),
    ): "a gap: it requires two nodes to accept writes, which can only turn true into unknown",
}

_DRIVER: Reasons = {
    (
        "assert_never(effect)",
        "assert_never(None)",
    ): "no effect reaches this line",
    (
        'refuse_on_windows("JournalFile")',
        "refuse_on_windows(None)",
    ): "it changes only a message on Windows",
}

REASONS = {"core": _CORE, "driver": _DRIVER, "checkers": _CHECKERS, "evidence": _EVIDENCE}


def changed_line(diff: str) -> tuple[str, str]:
    """Return the first line that *diff* removes, and the first that it adds."""
    lines = [line for line in diff.splitlines() if not line.startswith(("---", "+++"))]
    removed = next((line[1:].strip() for line in lines if line.startswith("-")), "")
    added = next((line[1:].strip() for line in lines if line.startswith("+")), "")
    return removed, added
