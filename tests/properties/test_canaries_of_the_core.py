"""The any-schedule machine catches the bugs that it is there for, by the property that each breaks.

In a process of its own each, since the bug has to be planted before the core is imported.
"""

from __future__ import annotations

import subprocess
import sys
from typing import TypeAlias

import pytest

Arguments: TypeAlias = tuple[str, ...]
"""Those of `python -m tests.properties.canary`."""

pytestmark = pytest.mark.timeout(600)  # most need seconds; one that is missed tells many schedules

MACHINES = {
    "plain": [
        ("no-up-to-date-check", "VoteForUpToDate"),
        ("two-votes-in-a-term", "VoteOnce"),
        ("counts-replicas-of-an-older-term", "CommitOwnTerm"),
        ("promises-before-durable", "VoteBeforeMessage"),
        ("truncates-without-conflict", "TruncateOnConflict"),
    ],
    "batches": [
        ("waits-for-an-answer-that-came", "NobodyLags"),
        ("a-request-of-any-size", "RequestKeepsItsLimits"),
        ("bytes-under-way-uncounted", "FlightKeepsItsLimits"),
    ],
    "snapshots": [
        ("an-older-snapshot-is-installed", "CommitMonotone"),
        ("restores-before-durable", "ApplyDurableAndCommitted"),
        ("an-install-cuts-no-older-write", "WritesTrackTheDisk"),
        ("a-snapshot-mode-that-nobody-leaves", "NobodyLags"),
        ("no-snapshot-from-an-empty-log", "NobodyLags"),
    ],
    "members": [
        ("configuration-in-force-at-commit", "ConfigIsLatestInLog"),
        ("commits-by-the-new-majority", "CommitByQuorum"),
        ("commits-by-a-majority-of-all", "CommitByQuorum"),
        ("elects-by-the-new-majority", "VotesElect"),
        ("snapshot-with-the-newest-configuration", "SnapshotPrefix"),
        ("joint-left-before-its-commit", "JointLeftWhenCommitted"),
        ("second-change-while-one-is-pending", "OneUncommittedConfig"),
        ("only-its-beginner-leaves-a-joint-configuration", "ChangesEnd"),
        ("the-removed-leads-on", "RemovedLeaderRetires"),
        ("leaves-before-its-removal-is-committed", "LeadersCanBeRemoved"),
    ],
    "transfers": [
        ("told-before-it-has-caught-up", "TransferToCaughtUp"),
        ("takes-commands-while-it-hands-over", "TransferStillsTheLog"),
        ("told-at-every-step", "TimeoutNowOnce"),
        ("refused-though-told", "TransferAnswerIsTrue"),
        ("waives-loyalty-unasked", "LoyaltyIsWaivedByTheLeader"),
        ("nobody-is-told", "TransfersSucceed"),
        ("loyal-to-a-leader-that-wants-to-go", "TransfersSucceed"),
        ("a-transfer-that-never-expires", "TransfersEnd"),
    ],
    "reads": [
        ("an-answer-to-any-question", "ReadByLeadersWord"),
        ("a-question-joins-the-open-round", "RoundNeverJoined"),
        ("a-question-is-asked-once", "ReadsEnd"),
        ("served-before-it-is-applied", "AnswerOnce"),
        ("reads-outlive-their-leader", "AnswerOnce"),
        ("a-lease-outlives-its-configuration", "LeaseEndsWithItsConfiguration"),
        ("a-lease-outlives-a-transfer", "NoLeaseAfterTimeoutNow"),
        ("a-lease-from-the-answer", "LeaseBeforeRound"),
        ("a-lease-by-anybodys-answer", "LeaseByQuorum"),
        ("clocks-that-drift", "LeaseExclusion"),
    ],
    "bad-luck": [
        ("no-quorum-is-looked-for", "TheDeafDoNotLead"),
        ("a-failed-write-counts", "WritesTrackTheDisk"),
    ],
}
"""The bugs that each machine catches, and the property that each bug breaks."""

SOON = {"no-snapshot-from-an-empty-log", "no-quorum-is-looked-for"}
"""Found within seconds.  `make properties` looks for all, and the tests of scripts for one of each
other machine."""

RETOLD = {
    "counts-replicas-of-an-older-term",
    "a-request-of-any-size",
    "configuration-in-force-at-commit",
    "told-at-every-step",
    "a-lease-by-anybodys-answer",
}
"""The script that their failure prints has to break the same property again."""

CAUGHT = [
    pytest.param(
        (bug, "--machine", machine, *["--retell"] * (bug in RETOLD)),
        broken,
        marks=[] if bug in SOON else [pytest.mark.deep],
    )
    for machine, bugs in MACHINES.items()
    for bug, broken in bugs
]

CAUGHT_BETWEEN_SERVERS = [
    pytest.param(
        ("no-up-to-date-check", "--cluster-checks-only"),
        {"StateMachineSafety", "LeaderCompleteness", "ElectableComplete", "NobodyHalts"},
        marks=pytest.mark.deep,
    ),
    (
        ("two-votes-in-a-term", "--cluster-checks-only"),
        {"ElectionSafety", "VoteOnce", "NobodyHalts"},
    ),
    (
        ("promises-before-durable", "--cluster-checks-only"),
        {"AckTruth", "MatchTruth", "VoteOnce", "CommitDurable"},
    ),
]


def name(value: object) -> str | None:
    """A canary's bug and where it is looked for."""
    return " ".join(value).replace("--", "") if isinstance(value, tuple) else None


def sing(canary: Arguments) -> str:
    """What that canary ends with: which property was broken, or that it got away."""
    command = [sys.executable, "-m", "tests.properties.canary", *canary]
    run = subprocess.run(command, capture_output=True, text=True, check=False)
    told = f"{' '.join(command)}\n{run.stdout[-2000:]}{run.stderr[-2000:]}"
    assert run.returncode == 0, told
    return run.stdout.splitlines()[-1]


@pytest.mark.parametrize("canary,broken", CAUGHT, ids=name)
def test_a_planted_bug_is_caught(canary: Arguments, broken: str) -> None:
    assert f"{canary[0]}: {broken} " in sing(canary)


@pytest.mark.deep
@pytest.mark.parametrize("canary,broken", CAUGHT_BETWEEN_SERVERS, ids=name)
def test_a_planted_bug_is_caught_without_looking_at_steps(
    canary: Arguments, broken: set[str]
) -> None:
    line = sing(canary)

    assert any(f"{canary[0]}: {one} " in line for one in broken), line
