"""The Raft core passes all checks in the event sequences that Hypothesis generates.

The profiles `quick` and `ci` generate their schedules from a fixed seed. `make schedules` uses a
new seed, which it prints, and runs many more with PROFILE=long. The tests marked `deep` run only in
`make schedules` and `make properties`.
"""

from __future__ import annotations

import pytest
from hypothesis import settings

from tests.verification.properties.any_age import AnyAge, AnyOldRequests, AnyReturn
from tests.verification.properties.any_bad_luck import AnyBadLuck, AnyBadLuckOfBatches
from tests.verification.properties.any_membership import AnyMembership
from tests.verification.properties.any_reads import AnyReads
from tests.verification.properties.any_schedule import AnySchedule, AnyScheduleOfBatches
from tests.verification.properties.any_size import AnySize
from tests.verification.properties.any_snapshots import AnySnapshots
from tests.verification.properties.any_transfers import AnyTransfers

ASKED_FOR = settings().max_examples
"""The profile's number of examples: 50 in `ci`, and 100 in `fresh`."""

# These tests are CPU-bound, and share the machine with others.
pytestmark = pytest.mark.timeout(300 if ASKED_FOR <= 100 else 0)


def schedules(count: int, *, steps: int = 40) -> settings:
    """Return Hypothesis settings for *count* examples, scaled for the active profile."""
    asked = count if ASKED_FOR == 100 else ASKED_FOR
    if settings().derandomize:
        asked = max(1, count * ASKED_FOR // 500)
    return settings(max_examples=asked, stateful_step_count=steps, deadline=None)


TestAnySchedule = AnySchedule.TestCase
TestAnySchedule.settings = schedules(300)

TestAnyScheduleOfBatches = pytest.mark.deep(AnyScheduleOfBatches.TestCase)
TestAnyScheduleOfBatches.settings = schedules(150)

TestAnyAge = pytest.mark.deep(AnyAge.TestCase)
TestAnyAge.settings = schedules(60)

TestAnyOldRequests = pytest.mark.deep(AnyOldRequests.TestCase)
TestAnyOldRequests.settings = schedules(60)

TestAnyReturn = pytest.mark.deep(AnyReturn.TestCase)
TestAnyReturn.settings = schedules(60)

TestAnyBadLuck = AnyBadLuck.TestCase
TestAnyBadLuck.settings = schedules(100)

TestAnyBadLuckOfBatches = pytest.mark.deep(AnyBadLuckOfBatches.TestCase)
TestAnyBadLuckOfBatches.settings = schedules(50)

TestAnySnapshots = AnySnapshots.TestCase
TestAnySnapshots.settings = schedules(200)

TestAnyMembership = AnyMembership.TestCase
TestAnyMembership.settings = schedules(300)

TestAnyTransfers = AnyTransfers.TestCase
TestAnyTransfers.settings = schedules(200)

TestAnyReads = AnyReads.TestCase
TestAnyReads.settings = schedules(200)

TestAnySize = AnySize.TestCase
TestAnySize.settings = schedules(80, steps=50)
