"""One run of the search `hosts`: random faults, a recovery, older copies, and a rollback."""

from random import Random

from huffleraft.driver import Timing
from tests.huffleraft.driver.replica.cluster import OperatedCluster
from tests.huffleraft.driver.replica.older_copies import return_older_copies
from tests.huffleraft.driver.replica.operators import IMPORT, LONG, Operator
from tests.huffleraft.driver.replica.rollbacks import ALONE, WENT_BACK, roll_back_any

REACHED = {
    *("Committed", "Rejected", "Unknown", "HandedOver", "ReadReady", "Halt"),
    *("RestoreState", "SnapshotChunk", "ReadIndexResponse", "TimeoutNow", "a torn write"),
    *("RestoreSnapshot", "SnapshotFailed", "a torn snapshot file", "a move"),
    *("a wipe with members", "a wipe without members", "a wiped majority", "a second cluster"),
    *("a refused packet", "a removed id", "a slow restore", "a change of timing"),
    *("a minority around the old leader", "a copy from before a change of voters"),
    *("a copy of an only voter", "older copies among five voters", WENT_BACK, ALONE),
}


def simulate(seed, actions=200, recordings=None):
    rng = Random(f"hosts {seed}")
    initial = {
        f"n{one + 1}": f"n{one + 1}.example" for one in range(rng.choice([1, 1, 3, 3, 3, 5, 5]))
    }
    imported, timing = rng.choice([b"", b"", IMPORT]), rng.choice([Timing(), Timing(), LONG])
    world = OperatedCluster(
        seed,
        initial=initial,
        imported=imported,
        timing=timing,
        clock_rates=(1, 1 + timing.clock_drift),
        recordings=recordings,
    )
    operator = Operator(world)
    operator.bootstrap()
    world.run(rng.choice([0, 2, 2]) * timing.election_max)
    if timing == LONG:  # a stale lease needs a leader that stays for seconds
        operator.change_timing()
        world.run(rng.choice([1, 4]))
    cut_off_a_minority(world)
    gentleness = rng.choice([0, 0.8])
    is_maintained = Random(f"maintenance {seed}").random() < 0.5
    for _ in range(actions):
        world.run(world.rng.expovariate(15))
        world.act(is_gentle=rng.random() < gentleness)
        operator.act()
        if is_maintained and rng.random() < 0.2:
            operator.maintain()
    world.heal()
    return_older_copies(world)
    world.observer.finish()
    reached = roll_back_any(seed)
    world.reached.update({name: reached[name] for name in (WENT_BACK, ALONE)})
    return world


def cut_off_a_minority(world):
    """Leave the leader of five voters with one follower, use both sides, and join them again."""
    if not (old := world.leader()) or len(voters := old.server.configuration.voters) < 5:
        return
    follower = world.hosts[world.rng.choice([name for name in voters if name != old.name])]
    before, world.cuts = world.cuts, world.cuts | {*world.links_around([old.name, follower.name])}
    for _ in range(world.rng.choice([0, 25, 25])):  # so that the minority has the longer log
        world.propose(old)
    for _ in range(20):
        world.run(old.timing.election_max / 10)
        for leader in world.leading():
            world.propose(leader)
        if old in world.leading() and old is not world.leader():
            world.reached["a minority around the old leader"] += 1
        for host in (old, follower):
            if host.replica:
                host.read(lease=world.rng.random() < 0.5)
    world.cuts = before
    world.run(old.timing.election_max)
    follower.restart()  # two followers compare their passports only after a start
    world.run(0.2)
