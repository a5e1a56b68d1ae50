"""Every generated test run can be saved as a script, and replaying it gives the same state."""

from __future__ import annotations

import pytest

from huffleraft.scripts.scenario import Scenario, play
from tests.verification.properties.any_schedule import AnySchedule, AnyScheduleOfBatches
from tests.verification.properties.any_size import AnySize
from tests.verification.properties.test_any_schedule import schedules

pytestmark = [pytest.mark.full, pytest.mark.timeout(300)]


class Replayed(AnySchedule):
    """A test run that is recorded as a script and then replayed."""

    def finish(self) -> None:
        """Heal the cluster, replay the recorded script, and check that both runs end alike.

        All servers, messages and replies are compared.
        """
        super().finish()
        again = Scenario()
        play(self.cluster.script("What happened."), again)
        assert again.cluster.nodes == self.cluster.nodes
        assert again.cluster.network == self.cluster.network
        assert again.cluster.replies == self.cluster.replies


class ReplayedOfAnySize(Replayed, AnySize):
    """A replayed run with membership changes, snapshots, leadership transfers and reads."""


class ReplayedWithBatches(Replayed, AnyScheduleOfBatches):
    """A replayed run with batching and small byte limits."""


TestReplayedOfAnySize = ReplayedOfAnySize.TestCase
TestReplayedOfAnySize.settings = schedules(40)

TestReplayedWithBatches = ReplayedWithBatches.TestCase
TestReplayedWithBatches.settings = schedules(20)
