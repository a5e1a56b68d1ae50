"""Every generated schedule can be written as a golden script, whose replay gives the same state."""

from __future__ import annotations

import pytest

from huffleraft.scripts.scenario import Scenario, play
from tests.properties.any_schedule import AnySchedule, AnyScheduleOfBatches
from tests.properties.any_size import AnySize
from tests.properties.test_any_schedule import schedules

pytestmark = pytest.mark.timeout(300)  # CPU-bound, and shares the machine with other tests


class Retold(AnySchedule):
    """A schedule that is recorded as a script and replayed."""

    def finish(self) -> None:
        """Heal, replay the script, and compare all servers, messages and replies."""
        super().finish()
        again = Scenario()
        play(self.cluster.script("What happened."), again)
        assert again.cluster.nodes == self.cluster.nodes
        assert again.cluster.network == self.cluster.network
        assert again.cluster.replies == self.cluster.replies


class RetoldOfAnySize(Retold, AnySize):
    """The same, with membership changes, snapshots, transfers and reads."""


class RetoldOfBatches(Retold, AnyScheduleOfBatches):
    """The same, with byte limits."""


TestRetoldOfAnySize = RetoldOfAnySize.TestCase
TestRetoldOfAnySize.settings = schedules(40)

TestRetoldOfBatches = RetoldOfBatches.TestCase
TestRetoldOfBatches.settings = schedules(20)
