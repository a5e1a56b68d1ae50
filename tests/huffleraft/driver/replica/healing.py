"""The start of a progress run: cause faults, and then heal only a quorum of the hosts."""

from huffleraft import core
from tests.huffleraft.driver.replica.world.results import read_disk
from tests.verification.progress.excuses import Excuse

BANDWIDTH = 40_000  # bytes per second, for each direction of each link
DISK_SPEED = 1_000_000
SNAPSHOT_SIZE = 2 * BANDWIDTH  # so the leader takes the next snapshot while it sends this one
COMMAND_SIZES = (0, 1000)  # the larger writes fill over a quarter of a link


def cause_faults(run):
    world, rng = run.world, run.rng
    world.run(1.5)
    for _ in range(rng.randrange(20, 90)):
        world.run(rng.expovariate(15))
        world.act()
        run.operator.act()
    if not (leader := world.leader()):
        return
    # End in the middle of a change, which the random actions seldom do.
    members = leader.replica.server.configuration
    voters, learners = set(members.voters), set(members.learners)
    host, roll = run.hosts[rng.choice(members.members)], rng.random()
    if roll < 0.4:
        world.change_members(leader, voters ^ {host.name}, learners - {host.name})
        world.run(rng.uniform(0, 0.03))
    elif roll < 0.8 and host is not leader and not host.stand_in:
        run.hosts[rng.choice(sorted(members.members, key=leader.name.__eq__)[:-1])].crash()
        host.move(knows_address=rng.random() < 0.5)
        world.change_members(leader, voters, learners)
        world.run(rng.uniform(0, 1))


def possible_configurations(run):
    """Return the last committed configuration, and those that may still follow it."""
    furthest = run.world.furthest
    committed = furthest.commit_index
    found = [furthest.log.configuration_at(committed, furthest.snapshot)]
    for host in run.hosts.values():
        if host.replica or host.journal:
            stored = host.replica.server if host.replica else read_disk(host.journal)
            entries = stored.log.between(committed + 1, stored.log.last_index)
            found += [one.payload for one in entries if type(one.payload) is core.Configuration]
        if host.replica:  # a requested change is in no log while the leader records identities
            found += [
                core.Configuration.of(dict(change.voters))
                for _, change in host.replica._requests._changes
                if type(change) is core.ConfigurationRequested and change.voters
            ]
    return [one for one in found if one.voters] or [core.Configuration.of(run.world.initial)]


def heal_a_quorum(run):
    """Heal a set of hosts from which none could be left out, and leave the others damaged."""
    world, configurations = run.world, possible_configurations(run)
    world.in_service()
    quorum, leader = set(run.hosts), world.leader()
    order = run.rng.sample(sorted(quorum), len(quorum))
    founders = () if world.committed.identities else world.initial  # a new cluster needs them all
    for name in [leader.name, *order] if leader and run.rng.random() < 0.6 else order:
        if name not in founders and all(one.is_quorum(quorum - {name}) for one in configurations):
            quorum.discard(name)
    world.bandwidth, world.snapshot_size, world.checks_packets = BANDWIDTH, SNAPSHOT_SIZE, False
    world.padding = b" " * run.rng.choice(COMMAND_SIZES)
    for host in run.hosts.values():
        host.disk_speed = DISK_SPEED
        if host.name in quorum:
            heal(run, host)
        else:
            damage(run, host)
    make_reachable(run, configurations)
    members = {name for one in configurations for name in one.members}
    if any((b, a) not in world.cuts and {a, b} <= members for a, b in world.cuts):
        run.reached.add("one-way cut")
    if any(run.hosts[name].replica and run.hosts[name].sync_time for name in members):
        run.reached.add("slow disk")
    if any(run.hosts[name].replica.server.configuration.is_joint for name in quorum):
        run.reached.add("joint configuration")
    if not quorum.isdisjoint(world.former.values()):
        run.reached.add("move")
    if any(run.hosts[name].stand_in for name in members):
        run.reached.add("stranger outside the quorum")


def heal(run, host):
    world = run.world
    world.healed.add(host.name)
    world.cuts = {link for link in world.cuts if not world.healed.issuperset(link)}
    world.isolated = None if world.isolated == host.name else world.isolated
    host.sync_time = host.restore_time = 0
    host.remount()
    if not host.replica:
        host.start()


def damage(run, host):
    """Add one more fault, or none, to those that *host* has."""
    rng, cuts = run.rng, run.world.cuts
    others = rng.sample(sorted(run.hosts.keys() - {host.name}), rng.choice([1, 2, 4, 4]))
    match rng.randrange(10 if host is run.world.leader() else 7):
        case 0:
            host.crash()
        case 1:
            cuts.update((host.name, other) for other in others)
        case 2:
            cuts.update((other, host.name) for other in others)
        case 3:
            host.sync_time = rng.choice([0.3, 0.7, 1, 3, 1000])
        case 4:
            host.restore_time = 1000
            host.restart()
        case 5:
            run.operator.wipe([host])


def make_reachable(run, configurations):
    """Forward the old addresses of moved hosts, where no member could learn the new ones."""
    healed = [run.hosts[name] for name in sorted(run.world.healed)]
    unlisted = [
        host
        for host in healed
        if any(one.address_of(host.name) not in (None, host.address) for one in configurations)
    ]
    if len(unlisted) == 1 and can_announce(run, unlisted[0], healed):
        run.reached.add("move that no configuration has")
    else:
        for host in unlisted:
            forward(run, host)


def can_announce(run, host, healed):
    """Whether *host* knows its address, and sends it to all of *healed* when it campaigns."""
    known = host.replica.server.configuration
    return host.knows_address and all(
        known.has_vote(one.name) and (one is host or known.address_of(one.name) == one.address)
        for one in healed
    )


def forward(run, host):
    world = run.world
    if former := {old: name for old, name in world.former.items() if name == host.name}:
        run.excuse(Excuse.LOST_ADDRESS)
        world.listeners |= former
