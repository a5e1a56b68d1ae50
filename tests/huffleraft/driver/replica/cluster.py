"""A cluster under random requests and faults. `operators` adds the mistakes of an operator."""

from huffleraft import core
from tests.huffleraft.driver.members import change_to
from tests.huffleraft.driver.replica.hosts import IMPORT_INDEX, OperatedHost
from tests.huffleraft.driver.replica.world import CALM, FAULTY, World
from tests.verification.observer.idle import work_left_in

LIMITS = core.Limits(
    trailing_entries=2, entries_per_append=3, bytes_per_append=24, promotion_lag=5, lease=True
)
INITIAL = {name: f"{name}.example" for name in ("n1", "n2", "n3")}


class OperatedCluster(World):
    """Five hosts under seeded faults. Those that are not among the *initial* members may join.

    *files* is the chance that a start under faults turns on `snapshot_files`. *imported* is the
    state with which the cluster starts. The other *options* are those of `World`.
    """

    def __init__(
        self,
        seed,
        conditions=FAULTY,
        *,
        limits=LIMITS,
        initial=INITIAL,
        files=0.5,
        imported=b"",
        timing=None,
        **options,
    ):
        super().__init__(seed, conditions, limits=limits, **options)
        self.files, self.initial, self.timing = files, initial, timing
        self.results.note_import(imported, IMPORT_INDEX)
        self.furthest = None  # the state of the server that has had the highest commit index
        self.committed, self.removed = core.Configuration.of(initial), set()
        self.has_two_origins = False
        self.backups = []  # pairs of a configuration, and each host's backup from before its end
        for number in range(1, 6):
            self.add(OperatedHost(self, f"n{number}"))
        self.former = {}  # the addresses that hosts have left
        self.snapshot_size, self.checks_packets = 0, True
        self.padding = b""  # spaces after each command, which load the links but not the state
        for host in self.hosts.values():
            host.import_state(imported)
            host.start()

    leader = World.newest_leader

    def in_service(self):
        """Return the five hosts that are members or may join. New ones replace the removed."""
        while len(self.hosts) < 5 + len(self.removed):
            self.add(OperatedHost(self, f"n{len(self.hosts) + 1}")).start()
        return [host for name, host in self.hosts.items() if name not in self.removed]

    def note_commit(self, server):
        self.furthest = server
        if server.commit_index:
            latest = server.log.configuration_at(server.commit_index, server.snapshot)
            assert self.removed.isdisjoint(latest.members), "a removed id was added again"
            self.removed.update(set(self.committed.members) - set(latest.members))
            self.committed = latest

    def check_refusal(self, sender, process, receiver, error):
        # A peer that has not heard from the original lately cannot know which one is the copy.
        if not sender.has_copy:
            super().check_refusal(sender, process, receiver, error)
            has_stranger = sender.name in self.strangers or receiver.name in self.strangers
            assert has_stranger, f"{receiver.name} refused the healthy {sender.name}: {error}"

    def read_on_old_leaders(self):
        """Try lease reads where they would be stale."""
        for host in self.leading():
            if host is not self.leader():
                self.reached["a lease read on an old leader"] += 1
                host.read(lease=True)

    def propose(self, host, size=0):
        return host.propose((b"c%d" % next(self.order)).ljust(size, b".") + self.padding)

    def change_members(self, leader, voters, learners, *, keep_addresses_of=()):
        """Request these members, by default at their present addresses."""
        addresses = {name: host.address for name, host in self.hosts.items()}
        for name in keep_addresses_of:
            addresses[name] = leader.replica.server.configuration.address_of(name)
        voters, learners = (
            {name: addresses[name] for name in sorted(names)} for names in (voters, learners)
        )
        if not self.backups or self.backups[-1][0] != self.committed:
            copies = {name: host.back_up() for name, host in self.hosts.items() if host.journal}
            self.backups.append((self.committed, copies))
        ref = change_to(leader.replica, voters, leader.clock(), learners=learners)
        return leader.request(ref, "members")

    def act(self, *, is_gentle=False):
        """Make one random request or, unless *is_gentle*, one random change or fault."""
        rng = self.rng
        host = rng.choice(self.in_service() if rng.random() < 0.9 else list(self.hosts.values()))
        if host.replica is None:
            host.start()
            return
        leader, roll = self.leader() or host, rng.uniform(0, 0.75 if is_gentle else 1)
        members = leader.replica.server.configuration
        if roll < 0.45:
            self.propose(rng.choice([host, leader, leader]))
        elif roll < 0.63:
            host.read(lease=roll < 0.54)
        elif roll < 0.75:
            host.take_snapshot()
        elif roll < 0.86:
            voters, learners = set(members.voters), set(members.learners) ^ {host.name}
            voters ^= {host.name} if host.name in members.members else set()
            self.change_members(leader, voters, learners)
        elif roll < 0.88:
            leader.transfer()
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
        self.conditions, self.isolated, self.cuts = CALM, None, set()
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
            left = work_left_in(self.hosts[name].replica.server)
            assert not left, f"the idle {name} still has {left}"
        for host in self.hosts.values():
            assert not host.replica.server.streams, "a snapshot transfer never ended"
            files, download = set(host.files), host.replica._snapshots._download
            if download and download.draft and host.name not in members:
                # It cannot tell its removal from a partition, after which a transfer resumes.
                files.discard(download.draft.name)
            assert len(files) <= 1 or host.may_have_leftovers, "an unused file was kept"
