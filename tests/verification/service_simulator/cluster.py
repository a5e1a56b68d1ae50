"""Embedded nodes on jepsen-lite's simulated network. A node that exits is started again."""

import asyncio
import math
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import count

import anyio

from huffleraft import Client, NodeSettings, RaftMachine, RaftStore
from huffleraft.client import Patience
from huffleraft.core import Leader, Limits
from huffleraft.errors import (
    HuffleraftError,
    MemberRemoved,
    SeedsSilent,
    StorageFailed,
    StorageFull,
)
from jepsen_lite.targets.huffleraft.simulation.incarnation import Incarnation
from jepsen_lite.targets.huffleraft.simulation.machine_clock import MachineClock
from tests.verification.observer.cluster import ClusterObserver
from tests.verification.observer.nodes import ObservedNodes
from tests.verification.service_simulator import excuses, internals
from tests.verification.service_simulator.conditions import Condition
from tests.verification.service_simulator.disks import Disk
from tests.verification.service_simulator.raffle import EDITIONS


@dataclass(eq=False)
class Process:
    """A client, or one start of a node. An application outlives the node that it has closed."""

    name: str
    site: str
    api: object = None
    life: Incarnation | None = None
    member: "Member | None" = None
    edition: int = 0
    patience: Patience | None = None
    stays: bool = True
    """False once the node is being stopped or removed, or has died. Its calls may then fail."""
    ready_at: float = math.inf
    ended: float = math.inf
    close: asyncio.Event = field(default_factory=asyncio.Event)
    scope: anyio.CancelScope | None = None
    """It encloses the node's block."""
    gone: asyncio.Event = field(default_factory=asyncio.Event)
    tasks: list = field(default_factory=list)
    """The application's tasks."""
    invariants: list = field(default_factory=list)
    """Functions that are called after each iteration of this node's main loop."""

    @property
    def is_ready(self):
        return self.ready_at < math.inf

    @property
    def is_open(self):
        return self.api is not None and not self.gone.is_set()

    @property
    def is_dead(self):
        return self.life is not None and self.life.is_dead


@dataclass(eq=False)
class Member:
    id: str
    machine: str
    disk: Disk
    clock: MachineClock
    options: dict
    votes: bool
    should_run: bool = True
    has_joined: bool = False
    is_leaving: bool = False
    held_down: int = 0
    """The number of faults that keep it from starting."""
    entry_seconds: float = 0.0
    """How long its state machine takes to apply an entry. See `backlogs`."""
    edition: int = 0
    """Which of the environment's editions of the class it runs."""
    process: Process | None = None
    supervisor: asyncio.Task | None = None

    @property
    def seeds(self):
        """The addresses through which it joins."""
        seeds = self.options.get("join", [])
        return [seeds] if isinstance(seeds, str) else seeds


class Cluster:
    def __init__(self, world):
        self._world = world
        self.members = []
        self.everyone = []
        """The present and the removed members."""
        self.processes = {}
        """Every start of a node, by its incarnation."""
        self.configuration = None
        """The latest committed configuration."""
        self.edition = 0
        """The newest edition of the class that the operator has begun to install."""
        self.elected = 0.0
        """When a node last became the leader."""
        self._elected_terms = [0, 0]
        """The last two terms that had a leader."""
        self.hashes = {}
        """The state hashes that nodes have reported, by index."""
        self.impostors = set()
        """The machines on which a node with another's id may be starting."""
        self.aims = []
        """Each `Aim` that is waiting for its moment."""
        self._on_open, self.on_step, self.on_closing = [], [], []
        self.commit_index = self.commit_term = 0
        """The highest commit index, and the term in which it was reached."""
        self.observer = ClusterObserver("nodes")
        if not world.plan.checks_cores:
            self.observer.checks_invariants, self.observer.monitor = False, None
        self.observed = ObservedNodes(
            self.observer, partial(world.fail, "observer"), self.impostors.__contains__
        )
        internals.observe_stores()
        internals.observe_batches()
        self._ids = (f"m{number}" for number in count(1))

    @property
    def settings(self):
        environment = self._world.environment
        # Small messages make a joining node pass through the earlier configurations.
        limits = Limits(entries_per_append=64, catch_up_entries=64)
        if environment.snapshot_entries:
            limits = replace(limits, trailing_entries=min(10, environment.snapshot_entries // 3))
        return NodeSettings(
            heartbeat=environment.heartbeat,
            election_min=environment.election_min,
            election_max=2 * environment.election_min,
            request_timeout=environment.timeout,
            stop_timeout=environment.timeout,
            forward=environment.forward,
            lease_reads=environment.lease_reads,
            limits=limits,
            snapshot_entries=environment.snapshot_entries or 30_000,
            verify_interval=environment.verify_interval,
        )

    def address(self, member):
        return self._world.network.addresses[member.machine]

    def new_client(self, kind=Client, of=None, **patience):
        """Return a client of all machines, or only of the member *of*."""
        endpoints = self.address(of) if of else list(self._world.network.addresses.values())
        return kind(
            endpoints, patience=Patience(**{"total": self._world.environment.timeout} | patience)
        )

    @property
    def open(self):
        return [one for one in self.members if one.process and one.process.is_open]

    @property
    def leader(self):
        """The member that leads in the latest term, or None."""
        leading = [one for one in self.open if isinstance(one.process.api.server.role, Leader)]
        return max(leading, key=lambda one: one.process.api.server.current_term, default=None)

    @property
    def running(self):
        """The members that should run: the leader, and then the others, latest start first."""
        leader = self.leader
        running = [one for one in reversed(self.members) if one.should_run]
        return sorted(running, key=lambda one: one is not leader)

    @property
    def split_votes(self):
        """How many terms of the present or the latest election have ended without a leader."""
        before, latest = self._elected_terms
        return max(latest - before, self.observer.newest_term - latest) - 1

    @property
    def free_machines(self):
        taken = {member.machine for member in self.members}
        return [one for one in self._world.links.machines if one not in taken]

    def is_whole(self, index):
        """Whether all members that should run have links, the same leader, and *index* applied."""
        members = [one for one in self.running if not one.is_leaving]
        return bool(self.leader) and all(self.is_up(one, index, members) for one in members)

    def is_up(self, member, index, peers):
        """Whether *member* follows the leader, has applied *index*, and is linked with *peers*."""
        leader = self.leader
        if leader is None or not all(
            one.process and one.process.is_open for one in (member, *peers)
        ):
            return False
        node = internals.node(member.process.api)
        others = (internals.node(one.process.api) for one in peers if one is not member)
        return (
            node.server.leader == leader.id
            and node.applied >= index
            and all(
                internals.is_linked(node, one) and internals.is_linked(one, node) for one in others
            )
        )

    def was_leaving(self, address, since):
        """Whether a node that is being removed has run at *address* after the time *since*."""
        return any(
            one.member.is_leaving and one.ended > since and self.address(one.member) == address
            for one in self.processes.values()
        )

    def on_every_node(self, start):
        """Call *start* with the process of each node that is open, or opens later."""
        self._on_open.append(start)
        for member in self.open:
            start(member.process)

    def new_member(self, machine, **options):
        environment = self._world.environment
        disk, clock = Disk(slowness=environment.disk_seconds), MachineClock(environment.drift)
        member = Member(next(self._ids), machine, disk, clock, options, not options.get("learner"))
        member.edition = self.edition
        self.everyone.append(member)
        return member

    async def bootstrap(self):
        environment, machines = self._world.environment, self._world.links.machines
        for machine in machines:
            await self._world.network.add(machine)
        listed = {}
        options = {"bootstrap": listed, "create": environment.voters == 1 or None}
        initial = [self.new_member(one, **options) for one in machines[: environment.voters]]
        listed.update({member.id: self.address(member) for member in initial})
        await asyncio.gather(*map(self.start, initial))
        for machine in self.free_machines[: environment.learners]:
            await self.start(self.new_member(machine, join=list(listed.values()), learner=True))
        if environment.learners or environment.round_trip:
            self._world.conditions.mark(Condition.CHANGE)
            self._world.conditions.mark(Condition.HANDOVER)

    def launch(self, member):
        self.members = [*(one for one in self.members if one is not member), member]
        member.should_run = True
        member.supervisor = self._world.spawn(self._supervise(member))

    async def start(self, member):
        """Open the node, and wait as the manual says."""
        self.launch(member)
        await self.until_ready(member)

    async def until_ready(self, member):
        await self._world.until(lambda: member in self.open and member.process.is_ready)
        if self._world.plan.has_faults:
            await self._world.until(lambda: self._has_its_role(member))
        member.has_joined = True

    def _has_its_role(self, member):
        """Whether the member's role is committed. After a restart, `joined` may be earlier."""
        now = self.configuration
        return now is not None and member.id in (now.voters if member.votes else now.members)

    async def stop(self, member):
        member.should_run = False
        self.terminate(member.process)
        await member.supervisor

    def terminate(self, process):
        process.stays = False
        process.close.set()

    def kill(self, process):
        if not process.gone.is_set():
            process.life.kill()
            self._exited(process)

    def _exited(self, process):
        process.stays, process.ended = False, self._world.now
        self.observed.stopped(process.life)
        process.gone.set()

    async def _supervise(self, member):
        while member.should_run:
            if not member.held_down:
                member.disk.locked = False  # a killed node could not release it
                life = Incarnation(member.machine, member.disk.boot + 1, member.clock)
                process = Process(
                    member.id, "node", life=life, member=member, edition=member.edition
                )
                process.stays, process.scope = not member.is_leaving, anyio.CancelScope()
                member.process = self.processes[life] = process
                self._world.spawn(self._run_node(member, process), life)
                await process.gone.wait()
            if member.should_run:
                await self._world.sleep(0.05)

    def opening(self, member, **options):
        """Return the context manager that runs the node of *member*."""
        environment = self._world.environment
        kind = EDITIONS[environment.editions[member.edition]]
        open_node = partial(RaftMachine.open, kind) if environment.has_class else RaftStore.open
        options |= {"node_id": member.id, "listen": self.address(member), **member.options}
        return open_node(member.disk, settings=self.settings, **options)

    async def _run_node(self, member, process):
        world, began = self._world, self._world.now
        if member.has_joined and world.rng("options").random() < 0.5:  # as in a unit file
            kept = member.options.keys() & {"advertise"}
            member.options = {"create": False} | {name: member.options[name] for name in kept}
        is_cancelled = world.rng("closing").random() < 0.3  # that also closes a node gracefully
        try:
            with process.scope:
                async with self.opening(member, observe=self._stepped) as process.api:
                    internals.after_each_iteration(
                        process.api, partial(world.check_invariants, process)
                    )
                    for listener in self._on_open:
                        listener(process)
                    process.tasks.append(world.spawn(self._become_ready(process), process.life))
                    await process.close.wait()
                    for listener in self.on_closing:
                        listener(process)
                    if is_cancelled:
                        asyncio.current_task().cancel()
                        await asyncio.sleep(0)
            world.require(process.close.is_set(), "no-crash", f"{member.id} halted silently")
        except asyncio.CancelledError:
            was_asked = is_cancelled and process.close.is_set()
            world.require(was_asked, "no-crash", f"{member.id} ended with a cancellation")
        except MemberRemoved:
            world.require(member.is_leaving, "no-crash", f"{member.id} takes itself for removed")
            member.should_run = False
        except (StorageFailed, StorageFull) as error:
            has_bad_disk = excuses.bad_disk_halts_a_node(world, member, began)
            world.require(has_bad_disk, "no-crash", f"{member.id} halted: {error}")
        except SeedsSilent as error:
            is_excused = excuses.fault_keeps_a_node_from_joining(world, member, began)
            world.require(is_excused, "change-succeeds", error)
        self._exited(process)

    async def _become_ready(self, process):
        try:
            await process.api.joined()
            is_listed = process.name in process.api.server.configuration.members
            if "join" in process.member.options:
                is_listed &= self._has_its_role(process.member)
            self._world.require(
                is_listed
                or excuses.restarted_node_joins_early(self._world, process)
                or excuses.removed_node_reports_anything(self._world, process),
                "claims-true",
                "`joined` was early",
            )
            while process.is_open and not await process.api.ready():
                await self._world.sleep(0.01)
            process.ready_at = self._world.now
        except HuffleraftError:
            if not excuses.node_is_leaving(self._world, process):
                raise

    def _stepped(self, old, event, new, effects):
        if new.commit_index > self.commit_index:
            self.commit_index, self.commit_term = new.commit_index, new.current_term
            self.configuration = new.configuration
            if new.membership.index > new.commit_index:
                self.configuration = new.log.configuration_at(new.commit_index, new.snapshot)
        if new.leader == new.id != old.leader:
            self.elected = self._world.now
            self._elected_terms = [self._elected_terms[-1], new.current_term]
        for listener in self.on_step:
            listener(old, event, new, effects)
