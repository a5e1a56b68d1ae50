"""Overlapping events in a cluster of cores, which must recover once they end."""

from collections import Counter
from dataclasses import replace
from random import Random

from huffleraft.core import ReadIndexRequest, TransferRequested
from tests.verification.core_simulator.conditions import ELECTION_MAX, HEARTBEAT
from tests.verification.core_simulator.progress import (
    ENOUGH,
    SNAPSHOT_EVERY,
    SNAPSHOT_TIME,
    STUCK,
    Run,
    draw_conditions,
    healed_conditions,
)
from tests.verification.progress.overlap import LENGTHS, SIZES, Overlap

WRITES_PER_CHECK = 2


class CoreEvents(Overlap):
    def __init__(self, run):
        super().__init__(run.dice, run.cluster.watcher)
        self.run, self.cluster = run, run.cluster
        self.outages = [self.crash, self.cut, self.hang_disk]
        self.nuisances = [self.delay, self.write_slowly, self.lose_a_read_request]

    def after(self, checks, action):
        self.run.timeline.after(int(checks * ELECTION_MAX), action)

    def leader(self):
        return self.cluster[name] if (name := self.run.leader()) else None

    def hand_over(self, name):
        ref = self.cluster.new_ref()
        self.cluster.ask(self.run.leader(), [ref], TransferRequested(ref, name))
        yield

    def crash(self, name):
        self.cluster.fail_power(name)
        yield
        self.cluster.power_on(name)

    def cut(self, name):
        links = self.links_of(name, self.cluster.nodes)
        self.cluster.broken |= links
        yield
        self.cluster.broken -= links

    def hang_disk(self, name):
        self.cluster.slow_disks[name] = STUCK
        yield
        del self.cluster.slow_disks[name]
        self.cluster.fail_power(name)
        self.cluster.power_on(name)

    def delay(self, name):
        self.cluster.distant[name] = HEARTBEAT // 2
        yield
        del self.cluster.distant[name]

    def write_slowly(self, name):
        self.cluster.fill_disk(name, ELECTION_MAX // 2)
        yield

    def lose_a_read_request(self, name):
        self.cluster.to_lose = ReadIndexRequest
        self.run.read(name)
        yield
        self.cluster.to_lose = None


def run_overlap(seed: int) -> Counter[str]:
    """Run *seed*, and return its counts. Raise AssertionError if a rule or a bound is broken."""
    rng = Random(f"overlap {seed}")
    transfer, checks = LENGTHS[seed % len(LENGTHS)]
    drawn = healed_conditions(draw_conditions(rng))
    limits = replace(drawn.limits, retained_bytes=ENOUGH)
    run = Run(seed, replace(drawn, founders=rng.choice(SIZES), spares=0, limits=limits))
    cluster = run.cluster
    run.end_random_faults()
    run.healed = set(cluster.nodes)
    cluster.fail_power(behind := rng.choice(run.followers(run.recover())))
    for _ in range(2 * SNAPSHOT_EVERY):
        run.write()
    cluster.conditions = replace(cluster.conditions, snapshot_time=transfer * ELECTION_MAX)
    cluster.has_streams, cluster.reports_streams = True, rng.random() < 0.75
    cluster.power_on(behind)

    events = CoreEvents(run)
    events.start(transfer, checks)
    for _ in range(checks * WRITES_PER_CHECK):
        run.write(ELECTION_MAX // WRITES_PER_CHECK)
    events.stop()

    cluster.conditions = replace(cluster.conditions, snapshot_time=SNAPSHOT_TIME)
    run.quiet = run.timeline.now + 2 * ELECTION_MAX  # a leader may yet notice that it had no quorum
    run.stay_responsive(run.recover())
    return cluster.watcher.counts
