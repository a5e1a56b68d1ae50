"""Overlapping events in a cluster of `Replica` hosts, which must recover once they end."""

from dataclasses import replace
from random import Random

from huffleraft.driver import Timing
from tests.huffleraft.driver.replica.cluster import OperatedCluster
from tests.huffleraft.driver.replica.healing import DISK_SPEED
from tests.huffleraft.driver.replica.load import LIMITS, RESPONSE, Run
from tests.verification.progress.overlap import LENGTHS, SIZES, Overlap

CHECK = 1.2  # seconds
WRITES_PER_CHECK = 2
BANDWIDTH = 10_000  # bytes per second
SNAPSHOT_BYTES_PER_CHECK = 7_000  # what heartbeats and headers leave of the bandwidth


class HostEvents(Overlap):
    def __init__(self, run):
        super().__init__(run.rng, run.world.watcher)
        self.world, self.hosts, self.operator = run.world, run.hosts, run.operator
        self.outages = [self.crash, self.cut, self.cut, self.hang_disk, self.wipe]
        self.nuisances = [self.delay, self.restore_slowly, self.lose_files, self.add_a_learner]

    def after(self, checks, action):
        self.world.after(checks * CHECK, action)

    def leader(self):
        return host.replica.server if (host := self.world.leader()) else None

    def hand_over(self, name):
        leader = self.world.leader()
        leader.transfer(name)
        yield

    def crash(self, name):
        self.hosts[name].crash()
        yield
        self.hosts[name].start()

    def cut(self, name):
        links = self.links_of(name, self.hosts)
        self.world.cuts |= links
        yield
        self.world.cuts -= links

    def hang_disk(self, name):
        self.hosts[name].sync_time = 1000
        yield
        self.hosts[name].sync_time = 0
        self.hosts[name].restart()

    def wipe(self, name):
        self.operator.wipe([self.hosts[name]])
        yield
        self.hosts[name].remount()

    def delay(self, name):
        self.hosts[name].latency = 0.04
        yield
        self.hosts[name].latency = 0

    def restore_slowly(self, name):
        self.hosts[name].restore_time = 3
        yield
        self.hosts[name].restore_time = 0

    def lose_files(self, name):
        self.hosts[name].lost_files.update(self.hosts[name].files)
        yield

    def add_a_learner(self, _name):
        voters = self.leader().configuration.voters
        self.world.change_members(self.world.leader(), voters, {"n5"} - set(voters))
        yield


def run_overlap(seed, recordings=None):
    """Run *seed*, and return its counts. Raise AssertionError if a rule or a bound is broken."""
    rng = Random(f"overlap {seed}")
    transfer, checks = LENGTHS[seed % len(LENGTHS)]
    initial = {f"n{number}": f"n{number}.example" for number in range(1, rng.choice(SIZES) + 1)}
    limits = replace(LIMITS, lease=rng.random() < 0.5, bytes_per_append=2000, trailing_entries=2)
    files, timing = rng.choice([0, 0.5, 1]), Timing(heartbeat=0.2)
    world = OperatedCluster(
        seed, limits=limits, initial=initial, files=files, timing=timing, recordings=recordings
    )
    run = Run(seed, world)
    world.healed, world.checks_packets = set(world.hosts), False
    world.snapshot_size = transfer * SNAPSHOT_BYTES_PER_CHECK
    for host in world.hosts.values():
        host.disk_speed = 4 * DISK_SPEED
    run.recover("the start")
    behind = rng.choice([host for host in run.members() if host is not world.leader()])
    behind.crash()
    run.serve(2, "while a member was down")
    world.bandwidth = BANDWIDTH
    behind.start()

    events = HostEvents(run)
    events.start(transfer, checks)
    for _ in range(checks * WRITES_PER_CHECK):
        run.operator.write_to_the_leader()
        run.step(CHECK / WRITES_PER_CHECK)
    events.stop()

    world.bandwidth = 100 * BANDWIDTH
    run.recover_again("the end of the overlapping events")
    run.serve(2 * RESPONSE, "after the overlapping events")
    world.observer.finish()
    return world.watcher.counts
