"""Three replicas start on current, older, wiped or restored journals, in every order. O6

A service manager restarts each member that halts, and the others take writes between the starts.
The older journals may be from before a change of members. Besides those of the observer, the checks
use only what a host sees: journals, applied commands, halts and refused peers.
"""

from collections import defaultdict
from itertools import combinations, count, permutations, product
from random import Random

import pytest

from huffleraft.core import HaltCause, InstallSnapshotResponse
from huffleraft.driver import journal_from_state
from tests.huffleraft.driver.replica.scenes import addresses, commands_in, hide_tables, working

STATES = ("current", "older", "wiped", "restored")
CASES = list(product(product(STATES, repeat=3), permutations("abc"), (False, True)))

PASTS = {
    "one voter": ("a", "", [("a", "bc"), ("abc", "")]),
    "one voter and learners": ("a", "bc", [("abc", "")]),
    "two voters": ("ab", "", [("ab", "c"), ("abc", "")]),
    "four voters": ("abcd", "", [("abc", "")]),
}
"""The voters and the learners that the older journals have, and the changes that followed."""
CHANGED = [(*case, past) for past in PASTS for case in CASES if "older" in case[0]]


def prepare(voters, learners, changes):
    """Return a stopped cluster, and its journals in each state. Only the current have ``paid``."""
    cluster = working(voters)
    for name in sorted(set("abc") - set(voters)):
        cluster.start(name)
    cluster.change(voters, learners, seconds=0.3)
    older = dict(cluster.journals)
    for change in changes:
        cluster.change(*change, seconds=0.3)
    assert cluster.commits(*cluster.leaders(), b"paid")
    cluster.compact()  # after a restart, only a snapshot shows what was committed
    cluster.stop(*cluster.up)
    restored = {
        name: journal_from_state(name, addresses("abc"), b"first", cluster="restored")
        for name in "abc"
    }
    wiped = dict.fromkeys("abc", b"")
    return cluster, dict(zip(STATES, (cluster.journals, older, wiped, restored), strict=True))


class Crossing:
    def __init__(self, states, compacts, past):
        self.states, self.compacts = dict(zip("abc", states, strict=True)), compacts
        self.initial, *later = PASTS.get(past, ("abc", "", []))
        self.cluster, journals = prepare(self.initial, *later)
        self.numbers = count()
        # Members that are missing from each other's configurations may never exchange a packet.
        self.met = set() if past else set(permutations("abc", 2))
        self.applied, self.refused, self.marked = defaultdict(set), defaultdict(set), {}
        self.installed_from = {}
        self.cluster.passes = self.check_packet
        for name, state in self.states.items():
            self.cluster.journals[name] = journals[state][name]
            if state != "current":
                self.cluster.observer.replaced(name)

    def start(self, name):
        is_restored = self.states[name] == "restored"
        members = self.initial if name in self.initial else None
        self.cluster.start(name, members, cluster="restored" if is_restored else "")

    def work(self):
        cluster = self.cluster
        for name in sorted(cluster.halts.keys() - cluster.up.keys()):
            self.start(name)
        cluster.run(1.5)
        for name, _ in product(cluster.leaders(), range(3)):
            cluster.up[name].propose(b"%d" % next(self.numbers), cluster.now)
        cluster.run(0.2)
        if self.compacts:
            cluster.compact()
        for name in [*cluster.up, *cluster.halts]:
            self.check_member(name)

    def check_packet(self, source, target, body):
        if isinstance(body, InstallSnapshotResponse):
            self.installed_from[source] = target
        if target in self.cluster.up:
            self.met |= {(source, target), (target, source)}
        assert source not in self.marked, f"a restart of {source} undid its halt"
        return True

    def check_member(self, name):
        cluster, journal = self.cluster, self.cluster.journals[name]
        self.applied[name].update(cluster.states[name])
        assert self.applied[name] <= set(commands_in(journal)), f"{name} erased a committed write"
        # A new cluster without commands halts without a mark, and may run after a restart.
        if cluster.causes.get(name) not in (None, HaltCause.WRONG_CLUSTER):
            halt = cluster.causes[name], journal
            assert name not in cluster.up
            assert self.marked.setdefault(name, halt) == halt, f"a restart changed {name}"
        elif name in cluster.up:
            self.refused[name].update(cluster.up[name].refused_peers)

    def check_split(self, first, second):
        if first not in self.refused[second] and second not in self.refused[first]:
            # A snapshot hides the terms of the disputed entries, so only its sender has evidence.
            first, second = (self.installed_from.get(name, name) for name in (first, second))
        assert first in self.refused[second], f"{second} does not report the split"
        assert second in self.refused[first], f"{first} does not report the split"

    def check_end(self):
        cluster, states = self.cluster, list(self.states.values())
        for first, second in combinations(cluster.up, 2):
            if cluster.states[first] != cluster.states[second] and (first, second) in self.met:
                self.check_split(first, second)
        for name, cause in cluster.causes.items():
            if self.states[name] == "current":
                assert (cause, states.count("older")) == (HaltCause.CONTRADICTION, 2)
            elif (self.states[name], name) == ("older", self.initial):  # an only voter
                assert cause in (HaltCause.ENTRIES_LOST, HaltCause.CONTRADICTION)
            elif (self.states[name], name) == ("wiped", self.initial):
                assert cause in (HaltCause.ENTRIES_LOST, HaltCause.WRONG_CLUSTER)
            else:
                assert cause is HaltCause.ENTRIES_LOST
        for name, state in self.states.items():
            assert state != "wiped" or b"first" not in self.applied[name], f"{name} got back in"
        if states.count("current") >= 2:
            assert any(b"paid" in cluster.states[name] for name in cluster.leaders())
        if len(set(states)) == 1:
            assert not cluster.halts
            assert not any(self.refused.values())


def cross(states, order, compacts, past=None):
    crossing = Crossing(states, compacts, past)
    for name in order:
        crossing.start(name)
        crossing.work()
    crossing.work()
    crossing.check_end()
    return crossing.cluster


@pytest.mark.parametrize("compacts", [False, True])
def test_a_witness_that_starts_last_keeps_the_last_copy(compacts):
    cluster = cross(("older", "older", "current"), "abc", compacts)
    assert cluster.causes == {"c": HaltCause.CONTRADICTION}
    assert commands_in(cluster.journals["c"]) == [b"first", b"paid"]


@pytest.mark.long
def test_a_learner_without_evidence_cannot_overwrite_the_witness_once_it_leads(monkeypatch):
    hide_tables(monkeypatch)
    cluster = cross(
        ("older", "current", "older"), "abc", compacts=True, past="one voter and learners"
    )
    assert not cluster.up["c"].refused_peers

    cluster.change("c", "b", seconds=3)

    assert cluster.leaders() == ["c"]
    assert commands_in(cluster.journals["b"]) == [b"first", b"paid"]


@pytest.mark.long
@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    "cases",
    [
        pytest.param(Random(1).sample(CASES, 12) + Random(1).sample(CHANGED, 6), id="some"),
        pytest.param(CASES, id="all", marks=pytest.mark.full),
        pytest.param(CHANGED, id="all changed", marks=pytest.mark.full),
    ],
)
def test_evidence_is_reported_and_no_restart_erases_it(cases):
    for case in cases:
        try:
            cross(*case)
        except AssertionError as error:
            error.add_note(f"in cross{case}")
            raise
