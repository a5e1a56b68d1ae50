"""An operator of the simulated hosts, who changes their settings and makes mistakes.

Identities make a mistake harmless only under a condition, so the operator keeps to these:

- A member is wiped only after all who could hear from it have applied an entry with its storage
  identity. A member without that entry cannot distinguish the empty storage from the real one.
- A wrong list of initial members names no joining node that is running. Such a node belongs to the
  first cluster that reaches it.
- A copy runs beside its original only while one leader stays and hears from the original.
- An older copy replaces a member's storage only while the leader to which it acknowledged stays.

A copy beside its original must not form a quorum with voters that do not hear from the leader,
because those would elect it. Both kinds of copy need a stable leader, so they are stages of
`progress`. `older_copies` needs no stable leader, because its other members have every entry.
"""

from zlib import crc32

from huffleraft.driver import Timing

SHORT = Timing(election_min=0.25, election_max=0.4)
LONG = Timing(election_min=2, election_max=2.4)

# Data that ends with its own CRC-32 always has the same CRC-32.
IMPORT, OTHER_IMPORT = (one + crc32(one).to_bytes(4, "little") for one in (b"genuine", b"foreign"))


class Operator:
    def __init__(self, world, *, changes_timing=True):
        self.world, self.rng = world, world.rng
        self.misconfigured = []  # the hosts whose first start was wrong
        self.restarts_until = 0
        self.actions = [self.wipe_some, self.remove, self.remove]
        self.actions += [self.slow_down_restores, self.lose_snapshot_file]
        self.actions += [self.change_timing] * changes_timing
        # With all of them at once, the cluster would seldom have a leader.
        self.actions = self.rng.sample(self.actions, 3)

    def bootstrap(self):
        """Sometimes start an initial member with other data, or with other initial members."""
        world, rng = self.world, self.rng
        if len(world.initial) < 3 or rng.random() < 0.7:
            return
        if world.imported:
            names, members, data = ["n3"], world.initial, OTHER_IMPORT
            world.reached["a different import"] += 1
        else:
            names, data = ["n3", "n4", "n5"], b""
            members = {name: world.hosts[name].address for name in names}
            world.reached["different initial members"] += 1
        self.misconfigured = [world.hosts[name] for name in names]
        world.has_two_origins = True
        strangers = [host.wipe(members, data).name for host in self.misconfigured]
        if rng.random() < 0.7:  # each side may form a cluster before they meet
            world.cuts = {(a, b)[::way] for a in world.hosts for b in strangers for way in (1, -1)}
        world.after(rng.uniform(3, 10), self.correct_bootstrap)

    def correct_bootstrap(self):
        while self.misconfigured:
            self.misconfigured.pop().remount()

    def act(self):
        if self.rng.random() < 0.1:
            self.rng.choice(self.actions)()
        self.write_to_strangers()

    def maintain(self):
        """Grow the cluster back to three voters, or transfer its leadership.

        Random changes mostly remove members, which leaves no voter to transfer to.
        """
        world = self.world
        if not (leader := world.leader()):
            return
        members = leader.replica.server.configuration
        if self.rng.randint(1, 2) < len(members.voters):
            leader.transfer()
        elif members.learners:
            promoted, *others = self.rng.sample(members.learners, len(members.learners))
            world.change_members(leader, {*members.voters, promoted}, others)
        else:
            spares = [host.name for host in world.in_service() if host.name not in members.voters]
            world.change_members(leader, members.voters, [self.rng.choice(spares)])

    def write_to_the_leader(self):
        if leader := self.world.leader():
            self.world.propose(leader)

    def write_to_strangers(self):
        for one in self.world.strangers.values():
            if one.replica and one.replica.server.leader == one.id:
                one.replica.propose(b"foreign", one.clock())
                one.pump()

    def may_wipe(self, host):
        world = self.world
        peers = {*world.committed.members, *world.furthest.configuration.members}
        peers.update(world.initial if host.name in world.initial else ())
        known = [world.hosts[name].identities for name in peers]
        is_known = all(one and one.storage_of(host.name) for one in known)
        return is_known and not host.stand_in and not self.misconfigured

    def wipe(self, hosts):
        """Restart *hosts* on empty storage, as initial members or as joining nodes."""
        world, bootstraps = self.world, self.rng.random() < 0.7
        data = self.rng.choice([b"", world.imported])
        for host in filter(self.may_wipe, hosts):
            if bootstraps and host.name in world.initial:
                host.wipe({name: world.hosts[name].address for name in world.initial}, data)
                world.reached["a wipe with members"] += 1
            else:
                host.wipe()
                world.reached["a wipe without members"] += 1
        return [host.stand_in for host in hosts if host.stand_in]

    def wipe_some(self):
        world, rng = self.world, self.rng
        members = [world.hosts[name] for name in world.committed.members]
        if self.misconfigured:
            return
        hosts = rng.sample(members, rng.choice([1, len(members) // 2 + 1]))
        strangers = self.wipe(hosts)
        if world.committed.is_quorum({one.id for one in strangers}):
            world.reached["a wiped majority"] += 1
            # Until the cuts change, no survivor can reach them.
            world.cuts |= {(name, one.name) for name in world.hosts for one in strangers}
        for host in hosts:
            world.after(rng.uniform(1, 4), lambda host=host: world.healed or host.remount())

    def remove(self):
        """Remove a member, preferably a wiped one, or try to undo an earlier removal."""
        world = self.world
        if world.removed and self.rng.random() < 0.5:
            self.add_again()
        elif leader := world.leader():
            members = leader.replica.server.configuration
            wiped = [name for name in members.members if world.hosts[name].stand_in]
            gone = {self.rng.choice(wiped or members.members)}
            world.change_members(leader, set(members.voters) - gone, set(members.learners) - gone)

    def add_again(self):
        """Wipe a removed member, and ask to add it under its old id."""
        world = self.world
        if leader := world.leader():
            name = self.rng.choice(sorted(world.removed))
            if world.hosts[name] is leader:  # it leads until it has applied its removal
                return
            self.wipe([world.hosts[name]])
            members = leader.replica.server.configuration
            world.change_members(leader, members.voters, {*members.learners, name})
            world.reached["a removed id"] += 1

    def slow_down_restores(self):
        self.rng.choice(self.world.in_service()).restore_time = self.rng.choice([0.5, 3])

    def lose_snapshot_file(self):
        if leader := self.world.leader():
            leader.lost_files.update(leader.files)

    def change_timing(self):
        """Start a rolling restart with other timeouts, during which the leader may be cut off."""
        world, rng = self.world, self.rng
        if world.now < self.restarts_until or not (leader := world.leader()):
            return
        world.isolated, world.cuts, self.restarts_until = None, set(), world.now + 5
        timing = SHORT if leader.timing != SHORT else rng.choice([LONG, Timing()])
        if rng.random() < 0.7:
            delay = rng.choice(
                [0, 2.5, 2.5]
            )  # before the restarts, or after the old promises ended
            leader.later(delay, lambda: leader.read(lease=True))
            world.after(delay + 0.1, lambda: setattr(world, "isolated", leader.name))
            for step in range(5, 20):
                world.after(delay + step / 10, self.write_to_the_leader)
        for host in world.in_service():
            host.timing = timing
            world.after(5 if host is leader else rng.uniform(0.05, 0.4), host.restart)
        world.reached["a change of timing"] += 1
