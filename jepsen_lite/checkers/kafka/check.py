"""The verdict on a history of Kafka-style logs."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Final

from jepsen_lite.checkers.evidence import conclude, finding
from jepsen_lite.checkers.kafka import commits, messages
from jepsen_lite.checkers.kafka.logs import Entry, Log, read_logs
from jepsen_lite.checkers.kafka.messages import Anomaly
from jepsen_lite.history import History, Operation
from jepsen_lite.outcome.verdict import Check, Finding
from jepsen_lite.support.values import counted, show

ANOMALIES: Final = {
    "inconsistent-offsets": "Two different messages have the same offset",
    "duplicated": "A message has two offsets",
    "unexpected": "A poll returned a message that had not been sent",
    "failed-send": "A poll returned a message whose send had failed",
    "lost": "A message was lost",
    "skipped": "A poll skipped a message",
    "nonmonotonic-send": "The offsets of one client's sends went backwards",
    "nonmonotonic-poll": "The offsets of a poll did not increase",
    "uncommitted-offset": "A node listed an offset that had not been committed",
    "lost-commit": "An acknowledged commit was lost",
}


@dataclass(slots=True)
class _Instances:
    """The anomalies of one kind. The *first* is on the first of *keys*."""

    first: Anomaly
    keys: dict[str, None] = field(default_factory=dict)
    culprits: list[Operation] = field(default_factory=list)
    rules_out_lag: bool = False

    def as_finding(self) -> Finding:
        kind, proof, sentences = self.first
        others = f" and {counted(len(self.keys) - 1, 'other key')}" * (len(self.keys) > 1)
        message = f"{ANOMALIES[kind]}, on key {show(next(iter(self.keys)))}{others}."
        found = finding(kind, message, proof, *sentences, instances=self.culprits)
        return replace(found, rules_out_lag=self.rules_out_lag)


def check(history: History) -> Check:
    """Check that each key is one append-only log, which polls read in order and without gaps.

    Offsets may be sparse, and a poll may return as few messages as it likes. Only the final polls
    must be up to date, and only at one node.
    """
    logs = read_logs(history)
    has_final_polls = any(poll.is_final for log in logs.values() for poll in log.polls)
    found: dict[str, _Instances] = {}
    acknowledged = polled = unpolled = unfinished = unreached = 0
    for key, log in logs.items():
        known = messages.first_at_each_offset(log.entries())
        anomalies = list(_anomalies(log, known))
        passed_over = [anomaly for anomaly in anomalies if anomaly.kind == "lost"]
        if has_final_polls and (missing := messages.missing_at_the_end(log, known)):
            lost = messages.lost_at_the_end(log, missing)
            anomalies += [lost] if lost else []
            unfinished += 1
            unreached += sum(offset >= missing.offset for offset in known)
        for anomaly in anomalies:
            instances = found.setdefault(anomaly.kind, _Instances(anomaly))
            instances.keys[key] = None
            instances.culprits.append(anomaly.proof[-1])
        if passed_over:
            found["lost"].rules_out_lag = True
        offsets = {entry.offset for poll in log.polls for entry in poll.entries}
        acknowledged += len(log.acknowledged)
        polled += len(offsets)
        unpolled += sum(entry.offset not in offsets for entry in log.acknowledged)
    unknown = None
    if unfinished:
        unknown = f"The final polls did not reach the end of {counted(unfinished, 'log')}."
    passed = (
        f"{counted(acknowledged, 'send was', 'sends were')} acknowledged, and polls returned "
        f"{counted(polled, 'message')} in order and without gaps."
    )
    if unpolled:
        passed += f" {unpolled:,} of the sends were never polled, and there are no final polls."
    return conclude(
        "kafka",
        history.operations,
        [found[kind].as_finding() for kind in ANOMALIES if kind in found],
        unknown=unknown,
        passed=passed,
        details={
            "key_count": len(logs),
            "acknowledged_count": acknowledged,
            "polled_count": polled,
            "unpolled_count": unpolled,
        },
        missing=unreached,
    )


def _anomalies(log: Log, known: Mapping[int, Entry]) -> Iterator[Anomaly]:
    yield from messages.contradictions(log)
    yield from messages.wrong_origins(log)
    yield from messages.backward_steps(log)
    yield from messages.gaps(log, known)
    yield from commits.uncommitted_offsets(log, known)
    yield from commits.lost_commits(log)
