"""Any subset of the members goes back to older copies of their storage, once or twice.

Both sides then write, compact, restart and change their leaders before they meet. Any member may
also start several times while it is alone. The checks know only the commands that each host has
applied, what it reports, and what its journal holds.
"""

from collections import deque
from dataclasses import replace
from itertools import count
from random import Random

from huffleraft import core
from huffleraft.driver import ApplyCommand, decode_journal
from huffleraft.driver.history import NO_HISTORY
from tests.huffleraft.driver.replica.world import CALM, Host, World
from tests.huffleraft.driver.replica.world.files import MemoryFiles
from tests.verification.observer.knowledge import require_no_less

WENT_BACK = "a leader that lacks committed commands"
ALONE = "repeated starts of a member that is alone"

STORED_WITHIN = 1.2
"""After this many seconds, a member must know after a crash that a command was committed."""


def agree(one, other):
    return one[: len(other)] == other[: len(one)]


def _protected(image):
    """Return the index up to which a dispute or a snapshot keeps leaders from replacing entries."""
    included = image.snapshot.last_included_index if image.snapshot else 0
    return max(included, image.dispute.held.index if image.dispute else 0)


class Keeper(Host):
    """A host that must keep every command that its storage knows to be committed."""

    def __init__(self, world, name):
        super().__init__(world, name)
        self._stored, self._recent = [], deque()  # states; the recent ones with their times
        self._image = None  # of the journal

    @property
    def kept(self):
        return self._recent[-1][1] if self._recent else self._stored

    def stored(self):
        while self._recent and self._recent[0][0] + STORED_WITHIN < self.world.now:
            self._stored = self._recent.popleft()[1]
        return self._stored

    def back_up(self):
        return self.journal, dict(self.files), self.stored()

    def roll_back(self, backup):
        self.crash()
        self.world.observer.replaced(self.id)
        self.journal, files, self._stored = backup
        self.files, self._image = MemoryFiles(files), None

    def store(self, journal):
        """Check that the write, which may be torn, has taken no knowledge away."""
        super().store(journal)
        before, self._image = self._image, decode_journal(journal) if journal else None
        if before is not None:
            after = self._image
            require_no_less(self.name, before.history or NO_HISTORY, after.history or NO_HISTORY)
            assert after.mark or not before.mark, f"{self.name} has lost its mark"
            is_protected = after.mark or _protected(after) >= _protected(before)
            assert is_protected, f"{self.name} has forgotten {before.dispute}"

    def crash(self):
        self.stored()
        self._recent.clear()
        super().crash()

    def carry_out(self, result):
        if isinstance(result, ApplyCommand):
            earlier = self.world.precedes.setdefault(result.command, list(self.state))
            assert self.state == earlier, f"the log of {self.name} was spliced"
        super().carry_out(result)
        if isinstance(result, ApplyCommand):
            self._note_state()

    def restore(self, data, index):
        super().restore(data, index)
        self._note_state()

    def _note_state(self):
        assert agree(self.state, self.kept), f"{self.name} was overwritten"
        if len(self.state) > len(self.kept):
            self._recent.append((self.world.now, list(self.state)))


class Rollbacks(World):
    def __init__(self, seed):
        rng = Random(f"rollbacks {seed}")
        conditions = rng.choice([CALM, replace(CALM, copies=(0, 1, 1, 1, 1, 2))])
        limits = core.Limits(trailing_entries=rng.choice([0, 3]), entries_per_append=3)
        super().__init__(seed, conditions, limits=limits)
        self.precedes, self._numbers = {}, count()
        self._starts = Random(f"starts {seed}")
        names = [f"n{number + 1}" for number in range(rng.choice([3, 3, 5]))]
        for name in names:
            host = self.add(Keeper(self, name))
            host.members, host.has_files = {one: one for one in names}, rng.random() < 0.3
            host.start()
        self.until(self.newest_leader, seconds=30)

    def work(self, rounds):
        """Write, and sometimes compact, restart or hand over. Only some rounds end idle."""
        rng = self.rng
        for _ in range(rounds):
            self.run(rng.choice([0.1, 1.5, 2.5]))
            for leader in self.leading():
                for _ in range(rng.choice([1, 2, 12])):
                    leader.propose(b"c%d" % next(self._numbers))
            self.run(rng.choice([0.01, 0.3, 1.5]))
            action = rng.choice([None, Host.take_snapshot, Host.restart, Host.transfer])
            for host in self.some(self.running()) if action else ():
                if host.replica:
                    action(host)

    def start_alone(self, host):
        """Perhaps start *host* several times without any link, and leave it as it was found."""
        rng, cuts, was_running = self._starts, self.cuts, bool(host.replica)
        if rng.random() < 0.6:
            return
        self.reached[ALONE] += 1
        self.cuts, self.isolated = cuts | {*self.links_around([host.name])}, host.name
        for _ in range(rng.randint(1, 3)):
            host.restart()
            self.run(rng.choice([0.001, 0.1, 1.5]))
        self.cuts, self.isolated = cuts, None
        (host.restart if was_running else host.crash)()

    def some(self, hosts):
        size = self.rng.choice([len(hosts), self.rng.randint(0, len(hosts))])
        return self.rng.sample(hosts, size)

    def go_back(self):
        """Return whether the mistake has left any evidence."""
        hosts, rng = list(self.hosts.values()), self.rng
        backups = {host: host.back_up() for host in hosts}
        if rng.random() < 0.5:  # the copies were taken during a full stop
            for host in self.running():
                host.restart()
        self.work(rng.randint(1, 3))
        older = rng.sample(hosts, rng.choice([len(hosts) // 2 + 1, rng.randint(0, len(hosts))]))
        for host in self.some(hosts):
            host.crash()
        for host in older:
            host.roll_back(backups[host])
        self.cuts = set(self.links_around([host.name for host in older]))
        self.run(0.5)  # the packets of the stopped processes arrive
        for host in older:
            host.start()
        self.work(rng.randint(0, 4))
        for host in hosts:
            self.start_alone(host)
        self.cuts = set()
        for host in rng.sample(hosts, len(hosts)):
            if not host.replica:
                host.start()
                self.work(rng.choice([0, 0, 1]))
        self.run(5)
        if witnesses := [host for host in self.running() if host.replica.refused_peers]:
            self.start_alone(self._starts.choice(witnesses))
            self.run(5)
        return 0 < len(older) < len(hosts)

    def check_reports(self):
        for leader in self.leading():
            for host in self.hosts.values():
                if not agree(host.kept, leader.state):
                    self.reached[WENT_BACK] += 1
                    is_reported = not host.replica or leader.id in host.replica.refused_peers
                    assert is_reported, f"{host.name} does not report the split"


def roll_back_any(seed):
    """Run *seed*, and return its situations."""
    world, is_suspect = Rollbacks(seed), False
    for _ in range(world.rng.choice([1, 1, 2])):
        world.work(world.rng.randint(1, 2))
        is_suspect |= world.go_back()
        world.check_reports()
        if not is_suspect:
            for host in world.hosts.values():
                assert not host.halts, f"{host.name} was accused: {host.halts[0].reason}"
            assert not world.reached["a refused packet"], "a healthy member was refused"
    return world.reached
