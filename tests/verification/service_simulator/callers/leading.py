"""Work in `leadership()` blocks on every node, and the promises that the manual makes about it."""

import asyncio
import math
import time
from collections import defaultdict
from contextlib import ExitStack, asynccontextmanager, suppress
from dataclasses import dataclass
from functools import partial
from itertools import count

from huffleraft import HuffleraftError
from huffleraft.core import Leader, Received
from huffleraft.errors import LeadershipLost
from huffleraft.node.machine.commands import SessionStamp
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE
from tests.verification.service_simulator import excuses, internals
from tests.verification.service_simulator.callers.blocks import watching_body
from tests.verification.service_simulator.callers.periodic import Periodic
from tests.verification.service_simulator.cluster import Process
from tests.verification.service_simulator.plans import LEADING
from tests.verification.service_simulator.replicated import FENCED, Counters

_HELD_BACK_SECONDS = 0.05
"""How long a leader may know of a response before its core gets it."""


@dataclass(eq=False)
class _Block:
    process: Process
    term: int
    lead: object
    supported: float
    """When the node last heard from a quorum, by its own clock."""
    last_index: float = math.inf
    """The end of the node's log when the block ended."""


class Leading:
    def __init__(self, world):
        self._world = world
        self._blocks = []
        self._tokens, self._sent, self._refused, self._applied = count(), {}, set(), {}
        self._newest = None
        self._periodic = Periodic(world)
        self._led_at = math.inf
        FENCED.append(self._check_command)
        self._heard = defaultdict(dict)
        """For each node, when it last got a response from each peer, by its own clock."""
        world.checks += [self._check_someone_leads, self._check_support]
        world.invariants.append(self._check_blocks_of)
        if set(LEADING) & set(world.plan.callers):
            world.cluster.on_step.append(self._stepped)

    def _stepped(self, _old, event, new, _effects):
        if isinstance(event, Received) and event.message.term == new.current_term:
            self._heard[new.id][event.message.source] = time.monotonic()
        for block in self._blocks:
            if block.process.life is NODE.get():
                heard = self._heard[new.id].items()
                for _, at in [*heard, (new.id, time.monotonic())]:
                    since = {new.id, *(peer for peer, other in heard if other >= at)}
                    if new.configuration.is_quorum(since):
                        block.supported = max(block.supported, at)

    def _check_support(self):
        for block in self._blocks:
            if block.process.life.is_running:
                block.process.life.context().run(self._check_held, block)

    def _check_blocks_of(self, process):
        for block in self._blocks:
            if block.process is process:
                self._check_held(block)

    def _check_held(self, block):
        """Check that a block is held only while its node leads, and hears from a quorum."""
        environment, node, name = (
            self._world.environment,
            internals.node(block.process.api),
            block.process.name,
        )
        server, role = node.server, node.server.role
        leads = isinstance(role, Leader) and server.current_term == block.term and not node.closed
        if not leads or (role.transfer and role.transfer.told):
            self._world.require(not block.lead.is_held, "fence-holds", f"{name} no longer leads")
        silent = time.monotonic() - block.supported - _HELD_BACK_SECONDS
        is_alone = server.configuration.is_quorum({server.id})
        if silent > environment.election_min - environment.heartbeat and not is_alone:
            text = f"{name} keeps its block after {silent:.2f} s of silence"
            self._world.require(not block.lead.is_held, "blocks-apart", text)

    def start(self, name, process):
        self._led_at = min(self._led_at, self._world.now)
        process.tasks.append(self._world.spawn(self._run(name, process), process.life))

    async def _run(self, name, process):
        world = self._world
        if name == "leader_loop":
            work = self._periodic.run(partial(self._checked, process))
        else:
            work = self._fenced_calls(process)
        task = asyncio.create_task(work)
        while not (task.done() or world.is_ending):
            await asyncio.wait([task], timeout=0.5)
        if task.cancel():
            await asyncio.wait([task])
        else:
            error = "a cancellation" if task.cancelled() else task.exception()
            is_wrapped = isinstance(error, ExceptionGroup)
            world.counts["leadership: a task group wrapped the last error"] += is_wrapped
            is_right = excuses.closing_ends_a_leaders_loop(world, process, error)
            world.require(is_right, "leader-works", f"{name} of {process.name} ended: {error!r}")

    @asynccontextmanager
    async def _checked(self, process, **options):
        """Do what `process.api.leadership()` does."""
        world, block, began = self._world, None, time.monotonic()
        try:
            async with process.api.leadership(**options) as lead:
                self._enter(block := _Block(process, lead.term, lead, time.monotonic()))
                is_lost = True
                try:
                    with watching_body(world, lead, "fence-holds", f"the block of {process.name}"):
                        yield lead
                    is_lost = not lead.is_held
                finally:
                    self._blocks.remove(block)
            world.require(not is_lost, "fence-holds", f"{process.name} got no error from its block")
        except LeadershipLost:
            world.counts["leadership: lost"] += 1
            is_excused = excuses.event_ends_a_block(world, process)
            world.require(is_excused, "leader-works", f"{process.name} lost its block for nothing")
            raise
        except TimeoutError:
            if block is None:
                self._check_timeout(process, time.monotonic() - began, options["timeout"])
            raise
        finally:
            if block:
                block.last_index = process.api.server.log.last_index
                world.require(not lead.is_held, "fence-holds", "`is_held` outlasts its block")

    def _check_timeout(self, process, waited, timeout):
        world = self._world
        is_prompt = waited < timeout + 0.3 or excuses.process_was_frozen(
            world, process.life, world.now - 1.1 * waited
        )
        text = f"{process.name} waited {waited:.2f} s for a block with a timeout of {timeout} s"
        world.require(is_prompt and waited > timeout - 0.001, "timeout-kept", text)

    def _enter(self, block):
        world, name = self._world, block.process.name
        world.counts["leadership: entered"] += 1
        world.note(f"{name} enters a block in term {block.term}")
        self._led_at = world.now
        for other in self._blocks:
            if other.process is not block.process and not other.process.is_dead:
                world.counts["leadership: overlap"] += 1
                text = f"{name} entered its block while {other.process.name} was in one"
                world.require(excuses.of_overlap(world, other.process), "blocks-apart", text)
        self._blocks.append(block)

    def _check_someone_leads(self):
        world = self._world
        if any(one.process.is_open for one in self._blocks):
            self._led_at = world.now
        since = world.now - world.environment.prompt - world.environment.pace
        if self._led_at < since and not world.is_ending:
            is_excused = excuses.event_delays_a_leaders_work(world, since)
            world.require(is_excused, "leader-works", "no node is in its block")

    async def _fenced_calls(self, process):
        """Send commands from tasks that outlive their block, and often leave it voluntarily."""
        world, rng = self._world, self._world.rng(f"{process.name} fenced")

        def send(lead, block):
            process.tasks.append(world.spawn(self._send(lead, block, rng), process.life))

        while True:
            with suppress(LeadershipLost, TimeoutError), ExitStack() as late:
                timeout = rng.choice([None, None, 2 * world.environment.pace])
                async with self._checked(process, timeout=timeout) as lead:
                    block = self._blocks[-1]
                    self._require_applied(block)
                    late.callback(send, lead, block)
                    for _ in range(rng.choice([1, 3, 10, 1_000])):
                        await world.think(rng)
                        send(lead, block)
                    await asyncio.sleep(rng.choice([0, 0.001]))
                    if rng.random() < 0.3:
                        raise TimeoutError  # as an error of the application

    def _require_applied(self, block):
        """Check that a new block sees all that earlier blocks have done, and will ever do."""
        applied = internals.node(block.process.api).applied
        for token, index in self._applied.items():
            is_seen = index <= applied or self._sent[token].term > block.term
            self._world.require(is_seen, "fence-holds", f"a block began before index {index}")
        if self._newest is None or block.term >= self._newest.term:
            self._newest = block

    async def _send(self, lead, block, rng):
        token = next(self._tokens)
        self._sent[token], began = block, self._world.now
        try:
            if rng.random() < 0.7:
                await lead.call(Counters.fenced, token)
            else:
                stamp = SessionStamp(await block.process.api.register_session(), 1)
                await lead.call_once(stamp, Counters.fenced, token)
                with suppress(HuffleraftError):
                    await lead.call_once(stamp, Counters.fenced, token)
        except HuffleraftError as error:
            is_excused = (
                isinstance(error, LeadershipLost)
                or excuses.node_is_leaving(self._world, block.process)
                or excuses.of_error(self._world, block.process.life, error, began)
            )
            self._world.require(is_excused, "no-error", f"a leader's command: {error!r}")
            if error.definite:
                self._refused.add(token)
                self._world.require(token not in self._applied, "failed-never", repr(error))

    def _check_command(self, token, index):
        world, block = self._world, self._sent[token]
        text = f"a command of {block.process.name} in term {block.term} is at index {index}"
        if token in self._applied:
            world.require(self._applied[token] == index, "at-most-once", f"{text} again")
            return
        self._applied[token] = index
        world.counts["leadership: command"] += 1
        world.require(token not in self._refused, "failed-never", text)
        term = world.cluster.observer.history.committed[index - 1][0].term
        is_inside = term == block.term and index <= block.last_index and block is self._newest
        world.require(is_inside, "fence-holds", f"{text}, after its block")
