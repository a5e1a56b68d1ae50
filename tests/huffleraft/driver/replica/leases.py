"""The search `leases`: members whose timeouts differ, and change in restarts.

Links and disks take no time unless they are stalled, which is the worst case for a lease.
`world.promises` has the checks. See also docs/verification/exhaustive-search.md.
"""

from huffleraft import core
from huffleraft.driver import Timing
from tests.huffleraft.driver.members import change_to
from tests.huffleraft.driver.replica.world import INSTANT, Host, World

REQUIRED = (
    "lease reads",
    "lease reads after a membership change",
    "leases that lacked promises",
    "restarts under a longer promise",
    "votes after a promise",
    "votes in a transfer",
    "delayed packets",
    "minorities around a leader",
)
_TIMEOUTS = (1, 1, 3.7, 4, 4)
"""Values of `election_min`. Two of them differ by less than the clocks may drift."""
_ROUNDS, _ACTIONS = 10, 10


def simulate(seed, recordings=None):
    """Run *seed*, and return how often it reached each situation."""
    rates = 1, 1 + Timing().clock_drift
    run = Run(world := World(seed, INSTANT, clock_rates=rates, recordings=recordings))
    for _ in range(_ROUNDS):
        run.recover()
        for _ in range(_ACTIONS):
            run.act()
    world.observer.finish()
    return world.reached


class Run:
    def __init__(self, world):
        self.world, self.rng = world, world.rng
        voters, spare = self.rng.choice([("ab", "c"), ("abc", ""), ("abc", "d"), ("abcde", "")])
        self.hosts = [world.add(Host(world, name)) for name in voters + spare]
        for host in self.hosts:
            host.members = {voter: voter for voter in voters} if host.name in voters else None
            self.start(host, has_leases=True)

    def start(self, host, *, has_leases):
        timeout = self.rng.choice(_TIMEOUTS)
        host.timing = Timing(heartbeat=0.8, election_min=timeout, election_max=1.2 * timeout)
        host.options["limits"] = core.Limits(lease=has_leases, trailing_entries=0)
        host.restart()
        self.world.run(0)

    def recover(self):
        """End all faults, and give the lead to any member. Short timeouts would always win it."""
        world = self.world
        world.blocked.clear()
        for host in self.hosts:
            host.is_disk_stalled = False
            host.pump()
        world.run(1)
        world.run(9, until=world.leading)
        self.transfer(self.rng.choice(self.hosts))
        world.run(0)

    def act(self):
        world = self.world
        weights = {
            self.wait: 6,
            self.restart: 6,
            self.isolate: 2,
            self.isolate_leader: 2,
            self.isolate_minority: 2 * (len(self.hosts) == 5),
            self.write: 1,
            self.block_link: 2,
            self.reconnect: 2,
            self.toggle_disk: 1,
            self.change_role: 1,
            self.transfer: 0.5,
            self.report_disconnection: 1,
        }
        (action,) = self.rng.choices(list(weights), list(weights.values()))
        followers = [host for host in self.hosts if host.server.leader != host.id]
        action(self.rng.choice(self.hosts + 4 * followers))
        world.run(0)
        for leader in world.leading():
            for _ in range(self.rng.choice([0, 2, 2])):  # the first read may only start a lease
                leader.read(lease=True)
                world.run(0)

    def block(self, links):
        for link in links:
            self.world.blocked.setdefault(link, [])

    # Actions.

    def wait(self, _host):
        self.world.run(self.rng.choice([0.3, 1.3, 1.3, 4]))

    def write(self, _host):
        """Write and compact, so that a member that is cut off will need a snapshot."""
        for leader in self.world.leading():
            leader.propose(b"c%d" % next(self.world.order))
            self.world.run(0)
            leader.take_snapshot()

    def restart(self, host):
        for _ in range(self.rng.choice([1, 1, 2])):
            self.start(host, has_leases=self.rng.random() < 0.85)

    def isolate(self, host):
        self.block(self.world.links_around([host.name]))

    def isolate_leader(self, _host):
        """Block what the leaders send. Sometimes they can still receive."""
        for leader in self.world.leading():
            self.block((leader.name, host.name) for host in self.hosts)
            if self.rng.random() < 0.5:
                self.isolate(leader)

    def isolate_minority(self, host):
        if (leader := self.world.newest_leader()) not in (None, host):
            self.block(self.world.links_around([leader.name, host.name]))
            self.world.reached["minorities around a leader"] += 1

    def block_link(self, host):
        other = self.rng.choice([one.name for one in self.hosts if one is not host])
        self.block([self.rng.choice([(other, host.name), (host.name, other)])])

    def reconnect(self, host):
        """Open the links of *host*. Some of the packets that waited arrive, in any order."""
        world = self.world
        for link in [link for link in world.blocked if host.name in link]:
            deliveries = world.blocked.pop(link)
            for deliver in self.rng.sample(deliveries, min(len(deliveries), 3)):
                world.reached["delayed packets"] += 1
                deliver()
                world.run(0)

    def toggle_disk(self, host):
        host.is_disk_stalled = not host.is_disk_stalled
        host.pump()

    def change_role(self, host):
        """Add *host* as a learner, promote it, or make it a learner again."""
        for leader in self.world.leading():
            current = leader.server.configuration
            voters = {*current.voters} ^ ({host.name} & {*current.members})
            learners = {host.name, *current.members} - voters
            change_to(
                leader.replica,
                {name: name for name in sorted(voters)},
                leader.clock(),
                learners={name: name for name in sorted(learners)},
                force=True,
            )
            leader.pump()

    def transfer(self, host):
        for leader in self.world.leading():
            leader.transfer(host.name)

    def report_disconnection(self, host):
        """Report a closed connection to the driver, as a node does. `Replica` has no such call."""
        if host.server.leader not in (None, host.name):
            has_leases = self.world.hosts[host.server.leader].server.limits.lease
            host.replica._driver.leader_disconnected(host.clock(), may_hold_lease=has_leases)
            if not has_leases:
                host.promise.release()
            host.pump()
