"""The faults of nodes, links, disks and client machines."""

import asyncio
import math
from collections import Counter
from contextlib import asynccontextmanager, contextmanager, nullcontext
from functools import partial

from jepsen_lite.machine.proxy.links import Fate, Link
from tests.verification.service_simulator import internals
from tests.verification.service_simulator.conditions import Condition, Severity
from tests.verification.service_simulator.plans import (
    FAULTS,
    OF_CLIENT_MACHINES,
    OF_ONE_NODE,
    SILENCING,
)

_QUEUES = ("requests_outstanding", "messages_waiting", "frames_waiting", "entries_unapplied")


class Faults:
    """Injects faults, and records each in `world.conditions`."""

    def __init__(self, world):
        self._world, self._cluster, self._links = world, world.cluster, world.links
        self._during = world.conditions.during
        self._rng = world.rng("faults")
        self._tasks = []
        self._pauses = Counter()

    @property
    def are_over(self):
        return all(task.done() for task in self._tasks)

    def schedule(self, fault, target=None):
        """Inject *fault* when it is due. Without a *target*, its role chooses one at that time."""
        self._tasks.append(self._world.spawn(self._inject_later(fault, target)))

    def maybe_kill(self, name):
        """Kill the client machine *name* with probability one half, if there are severe faults."""
        world = self._world
        is_due = world.now < world.plan.seconds * world.environment.pace
        had = partial(world.conditions.had, since=world.now)
        is_severe = had(Severity.ANY) or any(
            had(Condition.IMPAIRED, of=one.name) for one in world.client_machines
        )
        if is_due and is_severe and self._rng.random() < 0.5:
            for machine in world.client_machines:
                if machine.name == name:
                    killing = self._inject_on_client("kill_host", machine, 0.5)
                    self._tasks.append(world.spawn(killing))

    async def _inject_later(self, fault, target):
        world, rng = self._world, self._world.rng(str(fault))
        if fault.at:
            seconds = fault.at * world.environment.pace
            await asyncio.sleep(seconds - world.environment.notice)
            world.stir(left := min(seconds, world.environment.notice))
            await asyncio.sleep(left)
        if fault.kind not in OF_CLIENT_MACHINES:
            first, *others = self._cluster.running or self._cluster.members
            target = target or (
                first if fault.target == "leader" else rng.choice(others or [first])
            )
            await world.until(lambda: target.process)
            await self._inject(fault.kind, target, fault.seconds)
        elif world.client_machines:
            machine = rng.choice(world.client_machines)
            await self._inject_on_client(fault.kind, machine, fault.seconds)

    async def _inject(self, kind, member, seconds):
        besides_backlog = (
            self._during(Condition.FAULT_BESIDES_BACKLOG, of=member)
            if kind in FAULTS
            else nullcontext()
        )
        async with self.impairing(member, self._severity(kind, member)):
            with self._during(Condition.FAULT, of=member), besides_backlog:
                await self._carry_out(kind, member, member.id, seconds)

    async def _inject_on_client(self, kind, machine, seconds):
        with self._during(Condition.IMPAIRED, of=machine.name):
            await self._carry_out(kind, machine, machine.name, seconds)

    async def _carry_out(self, kind, target, name, seconds):
        world = self._world
        world.counts[f"fault: {kind}"] += 1
        world.note(f"--- {kind} {name}")
        await getattr(self, kind)(target, seconds)
        world.note(f"--- end of {kind} {name}")
        world.stir()

    @asynccontextmanager
    async def impairing(self, member, severity=Severity.ANY):
        """Record that the block does harm to *member*, and then wait for the recovery."""
        with self._during(severity):
            with self._during(Condition.IMPAIRED, of=member):
                self._world.dependencies.review()
                yield
                index = len(self._cluster.observer.history.committed)
                with self._during(Condition.RECOVERY):
                    await self._world.until(lambda: self._has_recovered(member, index))
            await self.recovery()

    def _has_recovered(self, member, index):
        """Whether *member* is back, as far as the faults of the others allow."""
        world, running = self._world, self._cluster.running
        if member not in running or member.is_leaving:
            return True
        peers = [
            one
            for one in running
            if not one.is_leaving and world.conditions.ended(Condition.FAULT, of=one) < world.now
        ]
        return self._cluster.is_up(member, index, peers)

    async def recovery(self):
        """Wait until the cluster is whole again. `progress` limits how long that may take."""
        index = len(self._cluster.observer.history.committed)
        with self._during(Condition.RECOVERY):
            await self._world.until(lambda: self._cluster.is_whole(index))

    def _severity(self, kind, target):
        voters = [one for one in self._cluster.members if one.votes]
        has_quorum = 2 * sum(one.should_run and one is not target for one in voters) > len(voters)
        is_alone = self._world.conditions.worst(self._world.now) is Severity.NONE
        if not (kind in OF_ONE_NODE and has_quorum and is_alone):
            return Severity.ANY
        is_mild = kind in SILENCING and target is not self._cluster.leader
        return Severity.FOLLOWER if is_mild else Severity.ONE_NODE

    # Processes.

    async def freeze(self, member, seconds):
        # The messages that waited for a deposed leader make it look up to date.
        is_leading = member.process.is_open and member.process.api.server.leader == member.id
        await self._pause(member.process.life, seconds)
        if is_leading:
            self._world.conditions.mark(Condition.DELAY, of=member)

    async def _pause(self, life, seconds):
        with self._paused(life), self._during(Condition.FROZEN, of=life):
            await self._world.sleep(seconds)

    @contextmanager
    def _paused(self, life):
        self._pauses[life] += 1
        life.pause()
        yield
        self._pauses[life] -= 1
        if not self._pauses[life]:
            life.resume()

    def keep_busy(self, process):
        """Hold up a node for moments around each event, so that its inputs arrive in batches.

        This is a property of the environment, and excuses no error.
        """

        async def hold_up():
            while process.is_open:
                await self._world.until_busy()
                await asyncio.sleep(rng.uniform(0, 0.002))
                with self._paused(process.life):
                    await asyncio.sleep(rng.uniform(0, seconds))

        rng = self._world.rng("busy")
        if seconds := self._world.environment.busy_seconds:
            self._world.spawn(hold_up())

    async def kill(self, member, seconds):
        self._cluster.kill(member.process)
        with _held_down(member):
            await self._world.sleep(seconds)

    async def freeze_and_kill(self, member, seconds):
        await self.freeze(member, seconds / 4)
        await self.kill(member, seconds / 2)

    async def terminate(self, member, seconds):
        """Close the node gracefully, whatever else is going on."""
        self._cluster.terminate(member.process)
        with _held_down(member):
            await member.process.gone.wait()
            await self._world.sleep(seconds)

    async def abandon(self, member, seconds):
        """Cancel a scope around the node's block, so that it closes without a handover."""
        member.process.stays = False
        member.process.life.context().run(member.process.scope.cancel)
        await self.terminate(member, seconds)

    async def outage(self, _member, seconds):
        for one in self._cluster.open:
            killing = self._inject("kill", one, seconds * self._rng.random())
            self._tasks.append(self._world.spawn(killing))

    async def late_responses(self, member, seconds):
        """Delay the responses to clients until the node has been killed and has restarted."""
        links = [Link(member.machine, machine) for machine in self._links.client_machines]
        async with self._links.cut(links, Fate.DELIVER):
            await self._world.sleep(0.3)
            await self.kill(member, seconds / 2)
            await self._world.sleep(seconds / 2)

    async def overload(self, member, seconds):
        """Leave almost no room in one of the node's queues, as a heavy load would."""
        if not member.process.is_open:
            return
        api, name = member.process.api, self._rng.choice([*_QUEUES, None, None, None])
        if name:
            set_limit = partial(internals.set_queue_limit, api, name)
            usual = getattr(self._cluster.settings, name)
        else:  # the log admits one command at a time
            set_limit, usual = partial(internals.set_bytes_in_flight, api), 1 << 20
        set_limit(self._rng.choice([1, 3]))
        await self._world.sleep(seconds)
        set_limit(usual)

    async def slow_commands(self, member, seconds):
        """Make each entry take so long to apply that the node builds up a backlog."""
        member.entry_seconds = self._rng.choice([0.05, 0.3]) * self._world.environment.pace
        await self._world.sleep(seconds)
        member.entry_seconds = 0.0

    # Links.

    async def isolate(self, member, seconds):
        others = [*self._links.machines, *self._links.client_machines]
        await self._cut(member, self._links.between(member.machine, others), seconds)

    async def partition(self, member, seconds):
        await self._cut(member, self._links.between(member.machine, self._links.machines), seconds)

    async def mute(self, member, seconds):
        await self._cut(
            member, [Link(member.machine, one) for one in self._links.machines], seconds
        )

    async def deafen(self, member, seconds):
        await self._cut(
            member, [Link(one, member.machine) for one in self._links.machines], seconds
        )

    async def cut_link(self, member, seconds):
        other = self._rng.choice(self._cluster.members)
        links = self._links.between(member.machine, [other.machine])
        with (
            self._during(Condition.FAULT, of=other),
            self._during(Condition.IMPAIRED, of=other),
            self._during(Condition.CUT, of=other),
        ):
            self._world.dependencies.review()
            await self._cut(member, links, seconds)
        self._world.conditions.mark(Condition.DELAY, of=other)

    async def _cut(self, subject, links, seconds):
        is_forgotten = self._world.environment.has_firewall and self._rng.random() < 0.7
        async with self._links.cut(links, self._rng.choice(list(Fate))):
            with self._during(Condition.CUT, of=subject):
                await self._world.sleep(seconds)
            if is_forgotten:
                self._links.forget(links)
        if is_forgotten:
            await self._until_silence_is_noticed(subject)
        # The links may now deliver what they have held.
        self._world.conditions.mark(Condition.DELAY, of=subject)

    async def _until_silence_is_noticed(self, subject):
        """Let a cut last for `link_dead` more, because its connections stay silent for so long."""
        self._world.counts["cut: connections forgotten"] += 1
        self._world.note("--- the connections are forgotten")
        with self._during(Condition.CUT, of=subject):
            await asyncio.sleep(self._cluster.settings.link_dead)
        self._links.time_out_clients()

    async def disconnect(self, member, seconds):
        """Close the connections to the peers, and refuse new ones, as a broken proxy does."""
        self._links.reset(member.process.life, self._links.machines)
        with self._links.refusing(self._links.between(member.machine, self._links.machines)):
            await self._world.sleep(seconds)

    async def reset(self, member, seconds):
        """Close all connections of the node, up to three times."""
        for _ in range(self._rng.randint(1, 3)):
            self._links.reset(
                member.process.life, [*self._links.machines, *self._links.client_machines]
            )
            await self._world.sleep(min(seconds / 3, 0.2))

    async def slow_links(self, member, seconds):
        """Delay each link by another amount, and some connections of clients by more."""
        links = self._links.between(
            member.machine, [*self._links.machines, *self._links.client_machines]
        )
        with (
            self._during(Condition.DELAY, of=member),
            self._during(Condition.SLOW_LINKS, of=member),
        ):
            most = self._rng.choice([0.02, 0.6])
            with self._links.slowed({link: self._rng.uniform(0, most) for link in links}):
                for _ in range(math.ceil(seconds / 0.1)):
                    self._links.stall_clients(member.machine, 0.6)
                    await self._world.sleep(0.1)
            await self._world.sleep(0.6)

    # Disks.

    async def slow_disk(self, member, seconds):
        member.disk.slowness = slowness = self._rng.choice([0.05, 0.2, 1])
        with self._during(Condition.DELAY, of=member):  # a response waits for the disk
            await self._world.sleep(seconds)
            member.disk.slowness = self._world.environment.disk_seconds
            await self._world.sleep(slowness)

    async def full_disk(self, member, seconds):
        member.disk.full = True
        with (
            self._during(Condition.BAD_DISK, of=member),
            self._during(Condition.DELAY, of=member),
            _held_down(member),
        ):
            await self._world.sleep(seconds)
        member.disk.full = False

    async def broken_disk(self, member, seconds):
        """Make the disk fail, and restart the node once it has been repaired."""
        member.disk.failure, member.process.stays = "input/output error", False
        with self._during(Condition.BAD_DISK, of=member), _held_down(member):
            await self._world.sleep(seconds)
            await self.terminate(member, 0)
        member.disk.failure = None

    # Client machines. A fault's name seeds its generator, so renaming one changes the runs.

    async def freeze_host(self, machine, seconds):
        await self._pause(machine.life, seconds)

    async def kill_host(self, machine, seconds):
        if not machine.life.is_dead:
            machine.life.kill()
            await self._world.sleep(seconds)
            machine.start()

    async def isolate_host(self, machine, seconds):
        await self._cut(
            machine.name, self._links.between(machine.name, self._links.machines), seconds
        )

    async def drop_responses(self, machine, seconds):
        await self._cut(
            machine.name, [Link(one, machine.name) for one in self._links.machines], seconds
        )


@contextmanager
def _held_down(member):
    member.held_down += 1
    yield
    member.held_down -= 1
