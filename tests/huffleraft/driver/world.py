"""A cluster of simulated hosts on a faulty network, under random requests and faults.

`tests.huffleraft.driver.operators` adds the mistakes of an operator.
"""

from collections import Counter
from math import inf
from random import Random

from huffleraft import core
from huffleraft.driver import (
    DecodeError,
    Timing,
)
from huffleraft.driver.packets import ChunkReceived, decode_packet
from tests.huffleraft.driver.hosts import IMPORT_INDEX, Host
from tests.huffleraft.driver.operators import IMPORT, LONG, Operator
from tests.verification.progress.watcher import Watcher
from tests.verification.timeline import Network

LIMITS = core.Limits(
    trailing_entries=2, entries_per_append=3, bytes_per_append=24, promotion_lag=5, lease=True
)
INITIAL = {name: f"{name}.example" for name in ("n1", "n2", "n3")}


class World(Network):
    """Five hosts under seeded faults. Those that are not among the *initial* members may join.

    *files* is the chance that a start under faults turns on `snapshot_files`. *imported* is the
    state with which the cluster starts.
    """

    def __init__(
        self,
        seed,
        *,
        is_faulty=True,
        limits=LIMITS,
        initial=INITIAL,
        files=0.5,
        imported=b"",
        timing=None,
    ):
        super().__init__()
        self.files, self.imported, self.timing = files, imported, timing
        self.rng, self.is_faulty, self.limits = Random(seed), is_faulty, limits
        self.history, self.acknowledged, self.rejected = imported.split(), 0, set()
        self.reached, self.indexes, self.initial = Counter(), {imported: IMPORT_INDEX}, initial
        self.watcher = Watcher("hosts")
        self.furthest = None  # the state of the server that has had the highest commit index
        self.committed, self.removed = core.Configuration.of(initial), set()
        self.strangers, self.has_two_origins = {}, False
        self.hosts = {f"n{number}": Host(self, f"n{number}") for number in range(1, 6)}
        self.listeners = {host.address: name for name, host in self.hosts.items()}
        self.former = {}  # the addresses that hosts have left
        self.cuts = set()  # (source, target)
        self.healed = set()  # the hosts whose disks and mutual links are free of faults
        self.bandwidth, self.busy_until = inf, {}
        self.snapshot_size, self.checks_packets = 0, True
        self.padding = b""  # spaces after each command, which load the links but not the state
        for host in self.hosts.values():
            host.import_state(imported)
            host.start()

    def machine(self, name):
        return self.hosts.get(name) or self.strangers[name]

    def in_service(self):
        """Return the five hosts that are members or may join. New ones replace the removed."""
        while len(self.hosts) < 5 + len(self.removed):
            host = Host(self, f"n{len(self.hosts) + 1}")
            self.hosts[host.name], self.listeners[host.address] = host, host.name
            host.start()
        return [host for name, host in self.hosts.items() if name not in self.removed]

    def note_commit(self, server):
        self.furthest = server
        if server.commit_index:
            latest = server.log.configuration_at(server.commit_index, server.snapshot)
            assert self.removed.isdisjoint(latest.members), "a removed id was added again"
            self.removed.update(set(self.committed.members) - set(latest.members))
            self.committed = latest

    def has_faults(self, *names):
        return self.is_faulty and not self.healed.issuperset(names)

    def delay(self):
        is_slow = self.is_faulty and self.rng.random() < 0.05
        return self.rng.uniform(0, 0.8 if is_slow else 0.01)

    def delay_of(self, *names):
        return 0.002 if self.healed.issuperset(names) else self.delay()

    def copies(self):
        return self.rng.choice([0, 2, *[1] * 10]) if self.is_faulty else 1

    def send(self, source, target, data):
        """Queue a packet on its link. A link between healed hosts keeps its packets in order."""
        if (link := (source, target)) in self.cuts:
            return
        sent = max(self.now, self.busy_until.get(link, 0)) + len(data) / self.bandwidth
        self.busy_until[link] = sent
        wait = sent - self.now + self.machine(source).latency + self.machine(target).latency
        for _ in range(self.copies() if self.has_faults(*link) else 1):
            self.after(
                wait + self.delay_of(*link),
                lambda: self.isolated in link or self.deliver(target, data, source),
            )

    def deliver(self, target, data, source=None):
        if not (host := self.machine(target)).replica:
            return
        try:
            host.replica.receive(data, self.now)
        except DecodeError as error:
            if self.strangers.keys().isdisjoint((source, target)):
                self.check_refusal(source, target, error)
            self.reached["a refused packet"] += 1
        else:
            if source in host.replica.server.streams:
                self.note_transfer(target, decode_packet(data).body)
        host.pump()

    def note_transfer(self, leader, body):
        if isinstance(body, ChunkReceived):
            leadership = self.watcher.leaderships[leader, body.term]
            leadership.note_bytes(body.source, body.index, body.received)

    def check_refusal(self, source, target, error):
        # A peer that has not heard from the original lately cannot know which one is the copy.
        is_ambiguous = source and self.hosts[source].has_copy
        assert is_ambiguous, f"{target} refused the healthy {source}: {error}"

    def check_state(self, state):
        assert state[: len(self.history)] == self.history[: len(state)], "two states differ"
        self.history += state[len(self.history) :]
        assert self.rejected.isdisjoint(self.history), "a rejected command was applied"

    def leader(self):
        servers = [host.replica.server for host in self.hosts.values() if host.replica]
        leaders = [(one.current_term, one.id) for one in servers if one.leader == one.id]
        return self.hosts[max(leaders)[1]] if leaders else None

    def read_on_old_leaders(self):
        """Try lease reads where they would be stale."""
        for host in self.hosts.values():
            if (
                host.replica
                and host.replica.server.leader == host.name
                and host is not self.leader()
            ):
                self.reached["a lease read on an old leader"] += 1
                self.read(host, lease=True)

    def propose(self, host, size=0):
        command = (b"c%d" % next(self.order)).ljust(size, b".")
        return host.request(host.replica.propose(command + self.padding, self.now), command)

    def read(self, host, *, lease=False):
        return host.request(host.replica.read(self.now, lease=lease), self.acknowledged)

    def change_members(self, leader, voters, learners, *, keep_addresses_of=()):
        """Request these members, by default at their present addresses."""
        addresses = {name: host.address for name, host in self.hosts.items()}
        for name in keep_addresses_of:
            addresses[name] = leader.replica.server.configuration.address_of(name)
        voters, learners = (
            {name: addresses[name] for name in sorted(names)} for names in (voters, learners)
        )
        ref = leader.replica.change_members(voters, self.now, learners=learners)
        return leader.request(ref, "members")

    def act(self, *, is_gentle=False):
        """Make one random request or, unless *is_gentle*, one random change or fault."""
        rng, now = self.rng, self.now
        host = rng.choice(self.in_service() if rng.random() < 0.9 else list(self.hosts.values()))
        if host.replica is None:
            host.start()
            return
        leader, roll = self.leader() or host, rng.uniform(0, 0.75 if is_gentle else 1)
        members = leader.replica.server.configuration
        if roll < 0.45:
            self.propose(rng.choice([host, leader, leader]))
        elif roll < 0.63:
            self.read(host, lease=roll < 0.54)
        elif roll < 0.75:
            host.take_snapshot()
        elif roll < 0.86:
            voters, learners = set(members.voters), set(members.learners) ^ {host.name}
            voters ^= {host.name} if host.name in members.members else set()
            self.change_members(leader, voters, learners)
        elif roll < 0.88:
            leader.request(leader.replica.transfer_leadership(None, now), "transfer")
        elif roll < 0.91:
            host.crash()
        elif roll < 0.93:
            host.move(knows_address=rng.random() < 0.5)
            self.change_members(leader, members.voters, members.learners)
        elif roll < 0.95:
            self.isolated = rng.choice([None, host.name, leader.name])
        elif roll < 0.98:
            others = rng.sample(sorted(self.hosts), rng.choice([0, 1, 2, 5]))
            links = [(rng.choice([host, leader]).name, other) for other in others]
            self.cuts = {link[:: 1 if roll < 0.965 else -1] for link in links}
        else:
            host.sync_time = 0 if host.sync_time else rng.choice([0.05, 0.3, 1, 3])

    def heal(self):
        """End the faults, and check that every member catches up and answers every request."""
        self.is_faulty, self.isolated, self.cuts = False, None, set()
        self.listeners |= self.former
        for host in self.hosts.values():
            host.sync_time = host.restore_time = 0
            host.remount()
            if host.replica is None:
                host.start()
        self.run(5)
        self.isolated = None  # a rolling restart has now ended
        self.run(10)
        before = len(self.history)
        assert self.leader(), "no leader was elected"
        self.propose(leader := self.leader())
        self.run(2)
        assert len(self.history) > before
        for name in (members := leader.replica.server.configuration.members):
            assert self.hosts[name].state == self.history, f"{name} did not catch up"
            assert not self.hosts[name].pending
        for host in self.hosts.values():
            assert not host.replica.server.streams, "a snapshot transfer never ended"
            files, download = set(host.files), host.replica._snapshots._download
            if download and download.draft and host.name not in members:
                # It cannot tell its removal from a partition, after which a transfer resumes.
                files.discard(download.draft.name)
            assert len(files) <= 1 or host.may_have_leftovers, "an unused file was kept"


def simulate(seed, actions=200):
    rng = Random(f"hosts {seed}")
    initial = {f"n{one + 1}": f"n{one + 1}.example" for one in range(rng.choice([1, 3, 3, 3, 5]))}
    imported, timing = rng.choice([b"", b"", IMPORT]), rng.choice([Timing(), Timing(), LONG])
    world = World(seed, initial=initial, imported=imported, timing=timing)
    operator = Operator(world)
    operator.bootstrap()
    world.run(rng.choice([0, 2, 2]) * timing.election_max)
    if timing == LONG:  # a stale lease needs a leader that stays for seconds
        operator.change_timing()
        world.run(rng.choice([1, 4]))
    gentleness = rng.choice([0, 0.8])
    is_maintained = Random(f"maintenance {seed}").random() < 0.5
    for _ in range(actions):
        world.run(world.rng.expovariate(15))
        world.act(is_gentle=rng.random() < gentleness)
        operator.act()
        if is_maintained and rng.random() < 0.2:
            operator.maintain()
    world.heal()
    return world
