"""The monitor notices a driver whose timers do not keep the promises that a lease relies on.

In each scene, the host a leads, acquires a lease and is cut off. It reads until the lease expires.
"""

import pytest

from huffleraft.driver import Timing
from tests.huffleraft.driver.replica.scenes import Scene
from tests.huffleraft.driver.replica.test_changing_timeouts import LONG, SHORT, serves_lease_read
from tests.huffleraft.driver.replica.world import promises
from tests.verification.monitor.test_leases import plant
from tests.verification.monitor.violation import ProtocolViolation


class Leased(Scene):
    """The followers b, c and so on have the given *timings*. The last one is cut off early."""

    def __init__(self, *timings, rate=1):
        super().__init__()
        self.names = "abcde"[: len(timings) + 1]
        for name, timing in zip(self.names, (LONG, *timings), strict=True):
            self.clock_rates = (rate if name == "b" else 1,)
            self.start(name, self.names, lease=True, timing=timing)
        self.run(10, until=self.leading)
        self.newest_leader().transfer("a")
        self.run(0)
        self.isolated = self.names[-1]
        self.run(1)
        assert serves_lease_read(self)
        self.isolated = "a"

    def restart_b(self, timing):
        self.start("b", self.names, lease=True, timing=timing)
        self.run(0)
        return self

    def send_heartbeat(self):
        """Let b hear from a, which gets no response."""
        self.isolated, self.blocked["b", "a"] = "c", []
        self.run(SHORT.election_max)
        self.isolated = "a"
        return self

    def disconnect_b(self):
        self.hosts["b"].replica._driver.leader_disconnected(self.now)
        self.hosts["b"].pump()
        return self

    def keep_reading(self):
        end = self.now + 2 * LONG.election_min
        while serves_lease_read(self):
            assert self.now < end
            self.run(0.05)


def shortened():
    return Leased(LONG, SHORT).restart_b(SHORT)


def late_long_promise():
    """A response from before b shortened its timeout arrives during the next lease."""
    scene = Leased(LONG, SHORT).send_heartbeat()
    deliver, *_ = scene.blocked.pop(("b", "a"))
    scene.isolated = "c"
    scene.restart_b(SHORT).run(LONG.election_min)
    assert serves_lease_read(scene)
    deliver()
    scene.isolated = "a"
    return scene


WIDE = Timing(heartbeat=0.25, election_min=0.3, election_max=3)
ALMOST_LONG = Timing(heartbeat=0.25, election_min=1.85, election_max=3)
SCENES = {
    "H07": lambda: Leased(LONG, SHORT),
    "a-longer-promise-covers-earlier-responses": late_long_promise,
    "a-promise-counts-without-a-response": lambda: Leased(SHORT, LONG),
    "one-promise-is-enough-for-a-lease": lambda: Leased(LONG, SHORT, SHORT, SHORT),
    "a-promise-need-not-allow-for-drift": lambda: Leased(ALMOST_LONG, SHORT, rate=1.1),
    "a-member-promises-its-longest-timeout": lambda: Leased(WIDE, SHORT),
    "a-restart-ends-a-promise": shortened,
    "an-earlier-promise-delays-only-campaigns": shortened,
    "an-earlier-promise-delays-only-votes": shortened,
    "a-heartbeat-ends-an-earlier-promise": lambda: shortened().send_heartbeat(),
    "a-closed-connection-ends-a-promise": lambda: Leased(LONG, SHORT).disconnect_b(),
    "the-journal-drops-a-running-promise": lambda: shortened().restart_b(SHORT),
}


@pytest.mark.long
@pytest.mark.parametrize("name", SCENES)
def test_the_monitor_refuses_a_scene_only_with_the_bug(name, monkeypatch):
    SCENES[name]().keep_reading()
    plant(name, monkeypatch)
    monkeypatch.setattr(promises, "require", lambda *_: None)  # these checks would fail first

    with pytest.raises(ProtocolViolation, match="lease with a quorum"):
        SCENES[name]().keep_reading()
