"""A lease read is never stale while the members' timeouts differ, or change in a restart.

The leader a has long timeouts, and c has short ones. Only b acknowledges a's lease. Then a is cut
off, b goes through each short sequence of restarts and waits, and b and c elect a leader as early
as their timers allow. Disks and links take no time, which is the worst case for a lease.
"""

from itertools import product

import pytest

from huffleraft import core
from huffleraft.driver import Replica, Timing
from huffleraft.driver.journal_writer import JournalWriter
from huffleraft.driver.promises import Promises

pytestmark = pytest.mark.long

SHORT = Timing(heartbeat=0.25, election_min=0.3, election_max=0.4)
LONG = Timing(heartbeat=0.25, election_min=2, election_max=3)
SETTINGS = {"long": (LONG, True), "short": (SHORT, True), "no leases": (SHORT, False)}
CASES = [
    (first, *later)
    for count in range(3)
    for first in SETTINGS
    for later in product([*SETTINGS, "wait"], repeat=count)
]


class Cluster:
    def __init__(self, **settings):
        self.now, self.connected = 0.0, "abc"
        self.replicas, self.journals, self.served = {}, dict.fromkeys(settings, b""), set()
        for name, setting in settings.items():
            self.start(name, setting)

    def start(self, name, setting):
        timing, lease = SETTINGS[setting]
        self.replicas[name] = Replica(
            name,
            self.journals[name],
            self.now,
            members={one: one for one in "abc"},
            timing=timing,
            limits=core.Limits(lease=lease),
            uniform=min if name == "c" else max,
        )
        self.settle(name)

    def settle(self, name):
        waiting = [name]
        while waiting:
            replica = self.replicas[name := waiting.pop(0)]
            replica.tick(self.now)
            while write := replica.next_write():
                self.journals[name] = (b"" if write.replaces else self.journals[name]) + write.data
                replica.written(write, self.now)
            self.served |= {one.ref for one in replica.results() if isinstance(one, core.ReadReady)}
            for to, packet in replica.outgoing():
                if name in self.connected and to in self.connected and to in self.replicas:
                    self.replicas[to].receive(packet, self.now)
                    waiting.append(to)

    def run(self, seconds, until=lambda: False):
        end = self.now + seconds
        while self.now < end and not until():
            due, name = min((one.deadline, name) for name, one in self.replicas.items())
            self.now = max(self.now, min(due, end))
            self.settle(name)
        return until()

    def leaders(self):
        return {name for name, one in self.replicas.items() if one.server.leader == name}

    def serves_lease_read(self):
        ref = self.replicas["a"].read(self.now, lease=True)
        self.settle("a")
        return ref in self.served


def cut_off_with_a_lease(setting):
    cluster = Cluster(a="long", b=setting, c="short")
    assert cluster.run(10, cluster.leaders)
    (leader,) = cluster.leaders()
    cluster.replicas[leader].transfer_leadership("a", cluster.now)
    cluster.settle(leader)
    cluster.connected = "ab"
    assert cluster.serves_lease_read()
    cluster.connected = "bc"
    return cluster


def is_stale(case):
    cluster = cut_off_with_a_lease(case[0])
    for event in case[1:]:
        if event == "wait":
            cluster.run(SHORT.election_max)
        else:
            cluster.start("b", event)
    assert cluster.run(10, lambda: cluster.leaders() - {"a"}), f"no election after {case}"
    return cluster.serves_lease_read()


def test_no_sequence_of_settings_gives_a_stale_read():
    assert list(filter(is_stale, CASES)) == []


def test_a_lease_is_used_if_a_quorum_has_promised_enough():
    assert cut_off_with_a_lease("long").serves_lease_read()


def test_a_leader_that_ignores_promises_is_caught(monkeypatch):
    monkeypatch.setattr(Promises, "is_lease_unfounded", lambda *_: False)

    assert next(filter(is_stale, CASES)) == ("short",)


def test_a_journal_that_drops_the_promise_of_an_earlier_start_is_caught(monkeypatch):
    create = JournalWriter.__init__
    monkeypatch.setattr(JournalWriter, "__init__", lambda self, driver, _: create(self, driver, 0))

    assert next(filter(is_stale, CASES)) == ("long", "short", "short")
