"""A lease read is never stale while the members' timeouts differ, or change in a restart.

The leader a has long timeouts, and c has short ones. Only b acknowledges a's lease. Then a is cut
off, b goes through each short sequence of restarts and waits, and b and c elect a leader as early
as their timers allow. Disks and links take no time, which is the worst case for a lease.
"""

from itertools import product

import pytest

from huffleraft.driver import Timing
from huffleraft.driver.promises import Promises
from huffleraft.driver.replica.journal_writer import JournalWriter
from tests.huffleraft.driver.replica.scenes import Scene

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


def start(scene, name, setting):
    timing, lease = SETTINGS[setting]
    scene.start(name, "abc", lease=lease, timing=timing, uniform=min if name == "c" else max)
    scene.run(0)


def serves_lease_read(scene):
    ref = scene.hosts["a"].read(lease=True)
    scene.run(0)
    return scene.outcomes.get(("a", ref)) == []


def cut_off_with_a_lease(setting, **options):
    scene = Scene(**options)
    for name, one in {"a": "long", "b": setting, "c": "short"}.items():
        start(scene, name, one)
    scene.run(10, until=scene.leading)
    scene.newest_leader().transfer("a")
    scene.run(0)
    scene.isolated = "c"
    assert serves_lease_read(scene)
    scene.isolated = "a"
    return scene


def is_stale(case, **options):
    scene = cut_off_with_a_lease(case[0], **options)
    for event in case[1:]:
        if event == "wait":
            scene.run(SHORT.election_max)
        else:
            start(scene, "b", event)
    scene.run(10, until=lambda: set(scene.leaders()) - {"a"})
    assert set(scene.leaders()) - {"a"}, f"no election after {case}"
    return serves_lease_read(scene)


def first_stale_case():
    """Return it without the world's own checks, which would fail before the read."""
    return next(case for case in CASES if is_stale(case, is_checked=False))


def test_no_sequence_of_settings_gives_a_stale_read():
    assert list(filter(is_stale, CASES)) == []


def test_a_lease_is_used_if_a_quorum_has_promised_enough():
    assert serves_lease_read(cut_off_with_a_lease("long"))


def test_a_leader_that_ignores_promises_is_caught(monkeypatch):
    monkeypatch.setattr(Promises, "is_lease_unfounded", lambda *_: False)

    assert first_stale_case() == ("short",)


def test_a_journal_that_drops_the_promise_of_an_earlier_start_is_caught(monkeypatch):
    create = JournalWriter.__init__
    monkeypatch.setattr(JournalWriter, "__init__", lambda *given: create(*given[:-1], 0))

    assert first_stale_case() == ("long", "short", "short")
