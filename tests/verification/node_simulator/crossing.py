"""Three nodes start again, each on a current, older, wiped or restored data directory.

The seed selects the three states, the order of the starts, and what happens between them. The
older directories may be from before the cluster grew. Every node that exits is restarted. The
checks here know only what the operator has done, which writes were acknowledged, and what an
operator can see: keys, exit codes, refused peers and directories.
"""

import asyncio
import gc
import shutil
from contextlib import suppress
from contextvars import Context
from dataclasses import dataclass, replace
from functools import partial
from itertools import combinations, permutations, product

import anyio.to_thread

import huffleraft.client  # noqa: F401 - a node that moves needs it, so import it before forking
from huffleraft.core import Limits
from huffleraft.core.invariants import require
from huffleraft.errors import HuffleraftError, MemberRefused
from huffleraft.errors.requests import MembersAwaited
from huffleraft.node.settings import NodeSettings
from huffleraft.node.store.backup import read_backup
from huffleraft.node.store.identity import Identity
from huffleraft.node.store.snapshots.format import RowsPage
from huffleraft.raftstore.lifecycle import diverged_file
from huffleraft.raftstore.restore.backup import _fill
from huffleraft.raftstore.restore.survivor import _back_up
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE, Incarnation
from jepsen_lite.targets.huffleraft.simulation.ordering import fix_order
from tests.verification.node_simulator.running import ENDED, simulate
from tests.verification.node_simulator.supervised import Site

STATES = ("current", "older", "wiped", "restored")

WRITES = {"idle": 0, "write": 1, "compact-few": 1, "compact-many": 10}
"""What each leader does between two starts. Only many writes take it past the current log's end."""

EXITS = {"current": {26}, "older": {24}, "wiped": {17, 24}, "restored": {13}}
"""The exit codes whose advice is right for each state."""

SETTLE_SECONDS = 4.0

STORED_WITHIN = 1.3
"""When an idle node must have stored its commit index. Its state is flushed only later."""


@dataclass(frozen=True)
class Case:
    states: tuple[str, ...]
    order: tuple[int, ...]
    between: str
    elections: int
    """How many elections the cluster held after the older copies were taken."""
    first_voters: int = 3
    """How many voters the older copies have. The other members were added or promoted later."""

    @property
    def loses_writes(self):
        """Whether an older majority can elect a leader before it meets the current member."""
        return [self.states[number] for number in self.order] == ["older", "older", "current"]

    @property
    def reuses_a_term(self):
        """Whether an older majority elects a leader in a term that the current member has seen."""
        return self.loses_writes and self.elections > 0


CASES = [
    Case(states, order, list(WRITES)[(shift + number) % len(WRITES)], elections)
    for elections in range(3)
    for shift in range(len(WRITES))
    for number, order in enumerate(permutations(range(3)))
    for states in product(STATES, repeat=3)
]
"""Each block of 384 has all states in all orders, and each sequence of states with all `WRITES`."""

_GROWN = [
    replace(case, first_voters=voters)
    for voters in (1, 2)
    for case in (*CASES[:384], *CASES[1536:1920])
    if "older" in case.states
]
CASES += _GROWN


def run(seed, clock):
    """Run *seed*, and return its situations. `len(CASES)` consecutive seeds run every case."""
    gc.disable()  # it would let killed nodes clean up
    anyio.to_thread.run_sync = _without_a_thread  # for the file of a backup
    diverged_file.in_thread = _without_a_thread
    case = CASES[seed % len(CASES)]
    try:
        return simulate(partial(_run, case), seed, clock)
    except Exception as error:
        error.add_note(str(case))
        raise


async def _without_a_thread(function, *arguments, **_options):
    return function(*arguments)


async def _run(case, folder, rng):
    await fix_order()
    settings = NodeSettings(heartbeat=0.2, limits=Limits(trailing_entries=0))
    site = Site(3, settings, folder, rng)
    crossing = Crossing(site, case)
    ENDED.append(crossing)
    async with asyncio.TaskGroup() as tasks, asyncio.timeout(200):
        supervising = tasks.create_task(site.supervise())
        await crossing.prepare()
        for number in case.order:
            site.start(site.members[number])
            await asyncio.sleep(SETTLE_SECONDS)
            await crossing.work(case.between)
        await crossing.check()
        await crossing.restart_all()
        await crossing.check()
        await crossing.check_directories()
        supervising.cancel()
    if site.failure is not None:
        raise site.failure
    return crossing.situations


def _knows(machine, other):
    """Whether *machine* has a reason to call *other*."""
    members = machine.store.server.configuration.members
    return other.id in (*members, *machine.options.get("bootstrap", ()))


class Crossing:
    def __init__(self, site, case):
        self.site, self.case = site, case
        self.states = dict(zip(site.members, case.states, strict=True))
        self.keys = set()
        """The acknowledged keys that the operator has not destroyed."""
        self.situations = set()

    async def prepare(self):
        """Run a cluster, cut its power, and give each member a directory in its state."""
        site = self.site
        older = await site.grow_from(self.case.first_voters)
        for _ in range(self.case.elections):
            await site.restart(*site.members)
            await site.all_serve()
        for _ in range(4):
            await site.all_serve()
        await asyncio.sleep(STORED_WITHIN)
        site.kill(*site.members)
        await asyncio.sleep(0.1)
        for machine, state in self.states.items():
            machine.may_exit = HuffleraftError
            kept = {"current": site.keys, "wiped": []}.get(state, site.keys[:1])
            self.keys.update(kept)
            if state != "current":
                shutil.rmtree(machine.data_dir)
                machine.has_other_data = True
                site.observer.replaced(machine.id)
            if state == "older":
                older[machine].rename(machine.data_dir)
            if state == "restored":
                identity = Identity(machine.id, site.rng.randbytes(16).hex())
                with await self._backup_of(machine, older[machine]) as backup:
                    await self._run_tool(machine, _fill(backup, machine.data_dir, identity))

    async def work(self, kind):
        for machine in self.site.members:
            for _ in range(WRITES[kind] if machine.leads else 0):
                key = f"later{len(self.keys)}"
                with suppress(HuffleraftError):
                    await self.site.ask(machine, lambda store, key=key: store.set(key, b""))
                    self.keys.add(key)
        if kind.startswith("compact"):
            await asyncio.sleep(0.5)
            for machine in self._running():
                await self.site.ask(machine, lambda store: store._node.take_snapshot())

    async def restart_all(self):
        """Erase what the logs and the processes remember. Nodes that have exited start alone."""
        site, running = self.site, self._running()
        await self.work("compact-many")
        site.kill(*site.members)
        # A wiped node has no directory for a mark. Alone, it starts and waits for the others.
        marked = [machine for machine in site.others(*running) if self.states[machine] != "wiped"]
        for machine in marked:
            code = machine.exits[-1].exit_code
            machine.exits.clear()
            site.start(machine)
            await site.until(lambda machine=machine: machine.exits, "EvidenceIsKept")
            require(machine.exits[0].exit_code == code, "EvidenceIsKept", "{}", machine.exits)
        site.start(*site.others(*marked))

    async def check(self):
        """Check the exits, and that running nodes either agree or report each other."""
        await asyncio.sleep(SETTLE_SECONDS)
        for machine, state in self.states.items():
            codes = self._fitting_exits(machine, state)
            for error in machine.exits:
                require(error.exit_code in codes, "AdviceFits", "{}: {}", state, error)
                self.situations.add(f"exit {error.exit_code}")
        held = {machine: await self._keys_of(machine) for machine in self._running()}
        for first, second in combinations(held, 2):
            if not (_knows(first, second) or _knows(second, first)):
                continue
            is_reported = first.id in second.refused and second.id in first.refused
            have_leaders = first.store.server.leader or second.store.server.leader
            are_split = (first.leads and second.leads) or (
                have_leaders and held[first] != held[second]
            )
            require(is_reported or not are_split, "SplitIsReported", "{}, {}", first.id, second.id)
            if are_split:
                self.situations.add("two clusters")
        for machine, state in self.states.items():
            if state == "current" and machine.exits:
                require(self.case.loses_writes, "HealthyNodesGoOn", "{}", machine.exits[0])
            if state == "older" and held.get(machine, set()) >= set(self.site.keys):
                self.situations.add("caught up")

    def _fitting_exits(self, machine, state):
        codes, has_joined = set(EXITS[state]), "join" in machine.options
        if self.case.reuses_a_term:  # each side may have the only copy of a write
            codes.add(26)
        # An only voter commits at once, and a learner's copy has entries that the others lack.
        if state == "older" and (has_joined or self.case.first_voters == 1):
            codes.add(26)
        if state == "wiped" and has_joined:
            codes.add(MemberRefused.exit_code)
        return codes

    async def check_directories(self):
        """Check that `restore --from-data-dir` finds each acknowledged key on some machine."""
        self.site.kill(*self.site.members)
        lost = {key.encode() for key in self.keys}
        for machine in self.site.members:
            if lost and machine.data_dir.exists():
                with await self._backup_of(machine, self.site.copy_of(machine)) as backup:
                    pages = [page for page in read_backup(backup)[1] if isinstance(page, RowsPage)]
                lost -= {record[0] for page in pages for record in page.records}
        require(not lost, "LastCopyIsKept", "no directory has {}", sorted(lost))

    def _running(self):
        """Return the running nodes, except empty ones that ask to join, which serve nothing."""
        members = self.site.members
        return [one for one in members if one.store and one.store.server.configuration.members]

    async def _keys_of(self, machine):
        async def read(store):
            results = {key: await store.get(key, consistency="stale") for key in sorted(self.keys)}
            return {key for key, result in results.items() if result}

        try:
            return await self.site.ask(machine, read)
        except MembersAwaited:  # it is empty, and waits for members that now run another cluster
            return set()

    async def _backup_of(self, machine, directory):
        await self._run_tool(machine, _back_up(directory, directory / "backup", None))
        return (directory / "backup").open("rb")

    async def _run_tool(self, machine, coroutine):
        context = Context()
        context.run(NODE.set, Incarnation(machine.name, 0, machine.clock))
        await self.site.loop.create_task(coroutine, context=context)
