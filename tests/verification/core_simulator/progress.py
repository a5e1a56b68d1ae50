"""The progress check for the core: heal only a quorum, and leave every other fault in place.

tests/verification/progress/README.md states the bounds. Times are in milliseconds.

These are the events after the recovery, each with what it requires:

- One write of the leader takes 750 ms, or 1.95 s with one or two voters. The leader stays.
- The leader's heartbeats arrive, but its entries are lost. Another member leads and commits by the
  deadline.
- A distant follower's ReadIndex request is lost, at ten times the usual rate of writes. The read
  succeeds in time.
- A member restarts with an empty disk. It halts with the reason within 300 ms. No other server ever
  halts.
- The leader is asked to hand over to a healed member. The cluster recovers.
"""

from __future__ import annotations

from collections import Counter, deque
from dataclasses import replace
from random import Random

from huffleraft.core import (
    ClientRequested,
    Committed,
    ConfigurationRequested,
    HaltCause,
    Installing,
    Leader,
    NodeId,
    ReadIndexRequest,
    ReadReady,
    ReadRequested,
    Ref,
    TransferRequested,
    outrun_peers,
)
from huffleraft.node.kv.commands import Set, encode_command
from huffleraft.scripts.cluster import addressed
from tests.huffleraft.core.quorums import who_may_be_missed
from tests.verification.core_simulator.conditions import ELECTION_MAX, HEARTBEAT, Conditions, draw
from tests.verification.core_simulator.simulation import Simulation
from tests.verification.progress.completions import BASICS, CHANGES, TRANSFERS
from tests.verification.progress.excuses import Excuse

SITUATIONS = (
    "joint configuration",
    "snapshot transfer",
    "one-way cut",
    "slow disk",
    "stuck disk",
    "leader outside the quorum",
    "outrun member",
    "lost read request",
    "lost entries",
    "long write",
    "leader that cannot commit",
    "stuck disk of a leader that nobody can replace",
)
COMPLETES = (*BASICS, CHANGES, TRANSFERS)

RECOVERY = 30 * ELECTION_MAX
RESPONSE = ELECTION_MAX

STEP = HEARTBEAT  # between two writes
COMMAND = encode_command(Set("progress", bytes(50), None))
BANDWIDTH = 100  # bytes per millisecond, for each direction of each link
SNAPSHOT_EVERY = 8  # entries
SNAPSHOT_TIME = 3 * SNAPSHOT_EVERY * STEP  # so the leader takes more snapshots while it sends one
ENOUGH, TOO_LITTLE = 1 << 20, 500  # values of retained_bytes
STUCK = 10**9


def draw_conditions(dice: Random) -> Conditions:
    """Return random conditions, with requests that are small enough for `BANDWIDTH`."""
    drawn = draw(dice)
    limits = replace(
        drawn.limits,
        bytes_per_append=1000,
        catch_up_bytes=1000,
        bytes_in_flight=min(drawn.limits.bytes_in_flight, 3000),
        retained_bytes=TOO_LITTLE if dice.random() < 0.2 else ENOUGH,
    )
    return replace(drawn, limits=limits, lasts=min(drawn.lasts, 1500), think=100)


def healed_conditions(conditions: Conditions) -> Conditions:
    """Return *conditions* without random faults, and with slow and frequent snapshots."""
    return replace(
        conditions.calm(),
        snapshot_every=SNAPSHOT_EVERY,
        bandwidth=BANDWIDTH,
        snapshot_time=SNAPSHOT_TIME,
    )


class Run:
    """One run. Each stage raises AssertionError if the ``healed`` nodes miss a bound."""

    def __init__(self, seed: int, conditions: Conditions | None = None) -> None:
        self.dice = Random(f"progress {seed}")
        conditions = conditions or draw_conditions(self.dice)
        self.simulation = Simulation(seed, check=False, conditions=conditions)
        self.cluster, self.timeline = self.simulation.cluster, self.simulation.timeline
        self.cluster.attach_observer()
        self.excuse = self.cluster.watcher.excuse
        self.healed: set[NodeId] = set()
        self.reached: set[str] = set()
        self.quiet = 0.0
        self.writes: deque[tuple[float, NodeId, Ref]] = deque(maxlen=200)

    # Faults.

    def cause_faults(self) -> None:
        """Inject random faults. Often end in the middle of a change, which those seldom do."""
        self.timeline.run(self.cluster.conditions.lasts)
        self.end_random_faults()
        for _ in range(20 if self.dice.random() < 0.7 else 0):
            if self._begin_a_change():
                break
            self.timeline.run(STEP)

    def end_random_faults(self) -> None:
        """Stop the simulation's own faults and clients."""
        simulation = self.simulation
        simulation.faults.at_work = simulation.disk_faults.at_work = False
        simulation.clients.at_work = False

    def _begin_a_change(self) -> bool:
        """Ask for other voters. Return True as soon as a follower's configuration is joint."""
        cluster = self.cluster
        if (leader := self.leader(set(cluster.nodes))) is None:
            return False
        members = cluster[leader].configuration.members
        voters = self.dice.sample(members, self.dice.randint(len(members) // 2 + 1, len(members)))
        learners, ref = set(members) - set(voters), cluster.new_ref()
        change = ConfigurationRequested(ref, addressed(voters), addressed(learners), force=True)
        cluster.ask(leader, [ref], change)
        for _ in range(STEP):
            self.timeline.run(1)
            if any(cluster[one].configuration.is_joint for one in cluster.running if one != leader):
                return True
        return False

    def heal_a_quorum(self) -> None:
        """Heal a quorum, and give each other node faults that last."""
        cluster = self.cluster
        cluster.conditions = healed_conditions(cluster.conditions)
        # By then the delayed packets and the full disks from before the healing are gone.
        self.quiet = self.timeline.now + 4 * ELECTION_MAX
        cluster.fuses.clear()
        cluster.paused.clear()
        cluster.cut.clear()
        nodes = sorted(cluster.nodes)
        leader = self.leader(set(nodes))
        first = leader if leader and self.dice.random() < 0.7 else self.dice.choice(nodes)
        away = who_may_be_missed(cluster, nodes.index(first))
        self.healed = set(cluster.nodes) - away
        for node in nodes:
            cluster.power_on(node)
        is_gentle = self.dice.random() < 0.3  # so that an unhealed leader can often go on
        for node in sorted(away):
            if is_gentle:
                cluster.slow_disks[node] = self.dice.randint(20, 100)
            else:
                self._afflict(node)
        if any(cluster[node].configuration.is_joint for node in self.healed):
            self.reached.add("joint configuration")
        members = {one for node in self.healed for one in cluster[node].configuration.members}
        for node in away & members:
            links = [(node, other) for other in self.healed]
            if any((link in cluster.broken) != (link[::-1] in cluster.broken) for link in links):
                self.reached.add("one-way cut")
            if period := cluster.slow_disks.get(node):
                self.reached.add("stuck disk" if period == STUCK else "slow disk")

    def _afflict(self, node: NodeId) -> None:
        cluster, dice = self.cluster, self.dice
        outward = [(node, other) for other in sorted(cluster.nodes) if other != node]
        inward = [link[::-1] for link in outward]
        some = [link for link in outward + inward if dice.random() < 0.3]
        one = [dice.choice(outward + inward)]
        cluster.broken.update(dice.choice([[], one, one, some, outward, inward, outward + inward]))
        usual = STUCK if isinstance(cluster[node].role, Leader) else 0
        if period := dice.choice([0, usual, dice.randint(100, 2000), STUCK]):
            cluster.slow_disks[node] = period

    def _stop(self, node: NodeId) -> None:
        self.cluster.fail_power(node)
        for other in self.cluster.nodes:
            self.cluster.broken.update({(node, other), (other, node)})

    def _heal(self, node: NodeId) -> None:
        cluster = self.cluster
        if cluster.slow_disks.pop(node, None) and node in cluster.running:
            cluster.fail_power(node)
        cluster.power_on(node)
        self.healed.add(node)
        cluster.broken -= {(one, other) for one in self.healed for other in self.healed}

    # The workload.

    def leader(self, among: set[NodeId] | None = None) -> NodeId | None:
        """Return the leader with the latest term, by default among the healed nodes."""
        leading = [
            (self.cluster[node].current_term, node)
            for node in (among or self.healed).intersection(self.cluster.running)
            if isinstance(self.cluster[node].role, Leader)
        ]
        return max(leading)[1] if leading else None

    def write(self, wait: int = STEP) -> None:
        """Propose a command at each node that considers itself leader, and let time pass."""
        cluster = self.cluster
        for node in cluster.running:
            if isinstance(role := cluster[node].role, Leader):
                ref = cluster.new_ref()
                self.writes.append((self.timeline.now, node, ref))
                cluster.ask(node, [ref], ClientRequested(((ref, COMMAND),)))
                if any(
                    peer in self.healed and isinstance(progress.mode, Installing)
                    for peer, progress in role.progress
                ):
                    self.reached.add("snapshot transfer")
        self.timeline.run(wait)
        assert not cluster.halted, f"a node halted: {cluster.halted}"

    def read(self, node: NodeId) -> Ref:
        """Ask *node* for a read."""
        ref = self.cluster.new_ref()
        lease = self.dice.random() < 0.5 and node == self.leader()
        self.cluster.ask(node, [ref], ReadRequested((ref,), lease))
        return ref

    def has_succeeded(self, ref: Ref) -> bool:
        """Whether the write *ref* is committed, or the read *ref* was served."""
        reply = self.cluster.replies.get(ref)
        return isinstance(reply, ReadReady) or bool(reply and isinstance(reply.outcome, Committed))

    def has_committed(self, node: NodeId, since: float) -> bool:
        """Whether *node* has committed a write that was proposed at *since* or later."""
        return any(
            time >= since and leader == node and self.has_succeeded(ref)
            for time, leader, ref in self.writes
        )

    def followers(self, leader: NodeId) -> list[NodeId]:
        """Return the healed members other than *leader*."""
        members = self.cluster[leader].configuration.members
        return [node for node in members if node in self.healed and node != leader]

    def outrun(self, leader: NodeId) -> set[NodeId]:
        """Return the healed members that *leader* reports as outrun, and has reason to."""
        server = self.cluster[leader]
        if server.limits.retained_bytes != TOO_LITTLE:
            return set()
        if outrun := self.healed.intersection(outrun_peers(server)):
            self.excuse(Excuse.OUTRUN_MEMBER)
        return outrun

    # The bounds.

    def recover(self) -> NodeId:
        """Require a healed leader that commits, with each healed member close behind or outrun.

        A leader outside the healed quorum may keep committing. It is then stopped. So are slow
        followers outside it, if their commits keep a member that it needs outrun.
        """
        began = self.timeline.now
        while problem := self._problem(began):
            if self.timeline.now >= began + RECOVERY:
                for node in self._stand_ins(began):
                    self.excuse(Excuse.SLOW_SUBSTITUTE)
                    self._stop(node)
                    began = self.timeline.now
            assert self.timeline.now < began + RECOVERY, f"{problem} within {RECOVERY} ms"
            self.write()
            other = self.leader(set(self.cluster.nodes))
            if other and other not in self.healed and self.has_committed(other, began + RESPONSE):
                self.reached.add("leader outside the quorum")
                self.excuse(Excuse.OUTSIDE_LEADER)
                self._stop(other)
                began = self.timeline.now
        leader = self.leader()
        assert leader is not None
        return leader

    def _stand_ins(self, began: float) -> list[NodeId]:
        """Return the unhealed nodes, if a healed leader commits with them for an outrun member."""
        leader = self.leader()
        if leader is None or not self.has_committed(leader, began):
            return []
        outrun = self.outrun(leader)
        if not outrun or self.cluster[leader].configuration.is_quorum(self.healed - outrun):
            return []
        cut = self.cluster.broken
        return [
            one
            for one in sorted(self.cluster.nodes)
            if one not in self.healed and (one, leader) not in cut
        ]

    def _problem(self, began: float) -> str | None:
        cluster, leader = self.cluster, self.leader()
        if leader is None:
            return "no healed node led"
        since = max(began, self.quiet, self.timeline.now - RESPONSE)
        server = cluster[leader]
        if not self.has_committed(leader, since):
            return f"{leader} did not commit"
        if server.configuration.is_joint or server.last_applied < server.membership.index:
            return "the membership change did not end"
        outrun = self.outrun(leader)
        for node in self.followers(leader):
            if cluster[node].last_applied < server.commit_index - 2 and node not in outrun:
                return f"{node} did not catch up"
        for node in cluster.running:
            if cluster[node].current_term > server.current_term and self._may_depose(node, leader):
                self.excuse(Excuse.LATER_TERM)
                return f"{leader} did not learn the term of {node}"
        return None

    def _may_depose(self, node: NodeId, leader: NodeId) -> bool:
        """Whether *node*, which has a later term, can still cause an election."""
        cluster = self.cluster
        if cluster.slow_disks.get(node) == STUCK and cluster.nodes[node].unfinished:
            return False
        is_linked = cluster.broken.isdisjoint({(node, leader), (leader, node)})
        return (is_linked and node in cluster[leader].peers) or bool(cluster.nodes[node].held)

    def stay_responsive(self, leader: NodeId) -> None:
        """Require that each write, and each read on a healed member, succeeds in time."""
        term, pending = self.cluster[leader].current_term, deque[tuple[float, NodeId, Ref]]()
        for _ in range(3 * ELECTION_MAX // STEP):
            node = self.dice.choice([leader, *self.followers(leader)])
            pending.append((self.timeline.now, node, self.read(node)))
            self.write()
            self._require_leader(leader, term, "without a new fault")
            pending.append(next(one for one in reversed(self.writes) if one[1] == leader))
            while pending[0][0] + RESPONSE <= self.timeline.now:
                _, node, ref = pending.popleft()
                assert self.has_succeeded(ref), f"a request to {node} took over {RESPONSE} ms"

    def _require_leader(self, leader: NodeId, term: int, when: str) -> None:
        server = self.cluster[leader]
        stays = isinstance(server.role, Leader) and server.current_term == term
        assert stays, f"{leader} was deposed {when}"

    # Further events, once the quorum makes progress.

    def stall_the_leaders_disk(self, leader: NodeId) -> None:
        """Require that a long write causes no election, nor a stuck one if it would be useless."""
        server = self.cluster[leader]
        is_needed = len(server.configuration.voters) <= 2
        pause = (6 if is_needed else 2) * ELECTION_MAX + ELECTION_MAX // 2
        self.cluster.fill_disk(leader, pause)
        for _ in range(pause // STEP):
            self.write()
        self._require_leader(leader, server.current_term, "by its disk")
        self.reached.add(SITUATIONS[-1] if is_needed else "long write")

    def bring_back(self, leader: NodeId) -> NodeId | None:
        """Heal one more member, and return it once it has caught up, unless it is outrun."""
        away = [one for one in self.cluster[leader].configuration.members if one not in self.healed]
        if not away:
            return None
        self._heal(returned := self.dice.choice(away))
        if self.outrun(self.recover()):
            self.reached.add("outrun member")
        return None if self.cluster.limits.retained_bytes == TOO_LITTLE else returned

    def lose_a_read_request(self, node: NodeId) -> None:
        """Require a prompt read from a distant follower, under a load with no idle heartbeats."""
        cluster = self.cluster
        cluster.distant[node] = HEARTBEAT // 2
        cluster.conditions = replace(cluster.conditions, snapshot_every=1000)  # or it lags behind
        for _ in range(20):
            self.write(4)
        cluster.to_lose = ReadIndexRequest
        ref, began = self.read(node), self.timeline.now
        while not self.has_succeeded(ref):
            assert self.timeline.now < began + RESPONSE, f"a lost request held up {node}'s read"
            self.write(4)
        if cluster.to_lose is None:
            self.reached.add("lost read request")
        cluster.distant.clear()
        cluster.conditions = replace(cluster.conditions, snapshot_every=SNAPSHOT_EVERY)

    def lose_the_leaders_entries(self, leader: NodeId) -> None:
        """Require that *leader* gives way if only its heartbeats arrive."""
        self.cluster.fruitless_term = self.cluster[leader].current_term
        # A repeated probe would carry small entries, and so the heartbeats would be lost too.
        ref, large = self.cluster.new_ref(), encode_command(Set("progress", bytes(1024), None))
        self.cluster.ask(leader, [ref], ClientRequested(((ref, large),)))
        self.healed.remove(leader)
        self.recover()
        self.reached.add("leader that cannot commit")

    def wipe(self, node: NodeId) -> None:
        """Require that *node* halts when it restarts with an empty disk."""
        self.cluster.wipe(node)
        self.timeline.run(RESPONSE)
        cause = self.cluster.halted.pop(node, None) and self.cluster.halt_causes[node]
        assert cause is HaltCause.ENTRIES_LOST, f"{node} did not report its lost entries"
        self.healed.remove(node)
        self.reached.add("lost entries")

    def hand_over(self) -> None:
        """Require recovery after a request to transfer the leadership to a healed member."""
        if (leader := self.leader()) and (followers := self.followers(leader)):
            ref = self.cluster.new_ref()
            self.cluster.ask(leader, [ref], TransferRequested(ref, self.dice.choice(followers)))
            self.timeline.run(STEP)
            self.recover()

    def wait_for_a_needed_snapshot(self, leader: NodeId) -> None:
        """Require recovery under *leader*, if its quorum needs a member that gets a snapshot."""
        server = self.cluster[leader]
        assert isinstance(server.role, Leader), f"{leader} was deposed by a wiped member"
        behind = {peer for peer, one in server.role.progress if isinstance(one.mode, Installing)}
        if not server.configuration.is_quorum(self.healed - behind):
            self.excuse(Excuse.SNAPSHOT_AFTER_WIPE)
            self.recover()
            self._require_leader(leader, server.current_term, "while it sent a snapshot")


def run_progress(seed: int) -> Counter[str]:
    """Run the check with *seed*. Return its counts, and the situations after the healing."""
    _run_stages(run := Run(seed))
    run.hand_over()
    return run.cluster.watcher.counts + Counter(run.reached)


def _run_stages(run: Run) -> None:
    run.cause_faults()
    run.heal_a_quorum()
    leader = run.recover()
    if run.outrun(leader):  # unhealed nodes helped to commit, so the writes never paused
        run.reached.add("outrun member")
        return
    run.stay_responsive(leader)
    if len(run.cluster[leader].configuration.voters) <= 2 or run.dice.random() < 0.4:
        run.stall_the_leaders_disk(leader)
        leader = run.recover()
    if (returned := run.bring_back(leader)) and (leader := run.leader() or leader) != returned:
        if run.dice.random() < 0.5:
            run.lose_a_read_request(returned)
        elif run.cluster[leader].configuration.is_quorum(run.healed - {leader}):
            run.lose_the_leaders_entries(leader)
            return
        run.wipe(returned)
        run.wait_for_a_needed_snapshot(leader)
        run.stay_responsive(leader)
