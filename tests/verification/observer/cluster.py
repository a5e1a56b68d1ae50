"""`ClusterObserver` runs every general check on one simulated cluster.

Raft promises nothing once a member has lost its storage. So an impostor (see `Process`) has only
its steps checked, and its member counts as down, with its real disk. The other checks go on until
a member's core takes a vote, an acknowledgement or a leader's message from an impostor. The cluster
is then *misled*, which ends `check_cluster`, the monitor and the recording, but no other check.
"""

from collections.abc import Callable
from pathlib import Path

from huffleraft import conformance, core
from huffleraft.core import Effect, Event, NodeId, Server
from huffleraft.core.invariants import (
    Cluster,
    History,
    Image,
    check_cluster,
    check_step,
    disk_will_agree,
    require,
)
from huffleraft.core.types import replace
from tests.verification.monitor.monitor import Monitor
from tests.verification.observer.committed import CommittedFrom
from tests.verification.observer.disks import Disk
from tests.verification.observer.intact import holds, intact_quorum, is_accusation
from tests.verification.observer.process import Process
from tests.verification.progress.watcher import Watcher

MISLED = "runs in which an impostor misled a member"
UNMONITORED = "runs from a snapshot, which the monitor cannot follow"

_EMPTY = Image(core.Vote(), None, core.Log())


class ClusterObserver:
    """Raises an AssertionError as soon as a check fails. An initial member must start first.

    *simulator* selects the exceptions to progress. `check_cluster` runs after every *look_every*
    steps. If *recordings* is a folder, `finish` runs the conformance check on it.
    """

    def __init__(
        self, simulator: str, *, look_every: int = 128, recordings: Path | None = None
    ) -> None:
        self.watcher, self.history = Watcher(simulator), History()
        self.monitor: Monitor | None = Monitor()
        self.recordings = recordings
        self.disks: dict[NodeId, Disk] = {}
        self.running: dict[NodeId, Process] = {}
        """The processes that are not impostors."""
        self.newest_term = 0
        """The latest term that has had a leader."""
        self.has_impostors = self.is_misled = False
        self.checks_invariants = True
        self.may_use_lease: Callable[[Server], bool] = lambda _: False
        """Whether a lease in the core's state counts. Only a simulator knows if it has expired."""
        self._origin: Image | None = None
        self._replaced: set[NodeId] = set()
        self._claims: set[core.Message] = set()
        self._steps, self._look_every = 0, look_every

    def new_process(self, node: NodeId, *, is_impostor: bool = False, **recording) -> Process:
        """Return the observer for one start of *node*. The options are those of a `Recorder`."""
        recorder = None
        if self.recordings and not (is_impostor or self.is_misled):
            recorder = conformance.Recorder(self.recordings, node, **recording)
        return Process(self, is_impostor=is_impostor, recorder=recorder)

    # Reports of the processes.

    def started(self, process: Process, server: Server, effects: tuple[Effect, ...]) -> None:
        process.server, node = server, server.id
        image = Image(server.vote, server.snapshot, server.log)
        if node not in self.disks and not process.is_impostor:
            if self._origin is None:
                self._bootstrap(server, image)
            process.is_impostor = image not in (self._origin, _EMPTY)
        if process.is_impostor:
            self.has_impostors = True
            if node not in self.running:
                self.replaced(node)
            return
        if node in self.disks:
            for _ in range(self.disks[node].count_survivors(node, image)):
                self._finish_write(node)
        self.disks[node], self.running[node] = Disk(image), process
        self._replaced.discard(node)
        if self.monitor:
            self.monitor.started(server, effects, image, server.last_applied)

    def _bootstrap(self, server: Server, image: Image) -> None:
        self._origin = image
        if snapshot := server.snapshot:
            first = core.Entry(snapshot.id.term, snapshot.id.index, snapshot.configuration)
            self.history.committed, self.monitor = CommittedFrom(first), None
            self.watcher.counts[UNMONITORED] = 1

    def stepped(
        self, process: Process, old: Server, event: Event, new: Server, effects: tuple[Effect, ...]
    ) -> None:
        process.server = new
        if self.checks_invariants:
            check_step(old, event, new, effects)
        if process.is_impostor:
            sends = (one for one in effects if isinstance(one, core.Send | core.SendSnapshot))
            self._claims.update(one.message for one in sends if _is_a_claim(one.message))
            return
        if self._claims and isinstance(event, core.Received):
            self._note_message(event.message, new)
        for effect in effects:
            if isinstance(effect, core.Persist):
                self.disks[new.id].pending.append(effect)
            elif isinstance(effect, core.Halt) and is_accusation(effect.cause, self.history):
                self.require_not_intact(f"{new.id} halted: {effect.reason}", process)
        if new.leader == new.id:
            self.newest_term = max(self.newest_term, new.current_term)
        committed = self.history.committed
        is_news = new.commit_index > len(committed)
        if is_news and (not committed or holds(new.log, committed[-1][0])):
            self.history.learn(new)
        if self.monitor:
            self.monitor.stepped(old, event, new, effects)
        self.watcher.stepped(old, event, new, effects)
        self._steps += 1
        if self._steps % self._look_every == 0:
            self.look()

    def _note_message(self, message: core.Message, receiver: Server) -> None:
        if message.term == receiver.current_term and message in self._claims:
            self.is_misled, self.monitor = True, None
            self.watcher.counts[MISLED] = 1
            for process in self.running.values():
                process.stop_recording()

    def written(self, process: Process, write: core.WriteNumber) -> None:
        node = process.server.id
        pending = [] if process.is_impostor else self.disks[node].pending
        while pending and pending[0].write <= write:
            self._finish_write(node)

    def _finish_write(self, node: NodeId) -> None:
        self.disks[node].finish_write()
        if self.monitor:
            self.monitor.written(node, self.disks[node].image)

    def stopped(self, process: Process) -> None:
        self.running = {node: one for node, one in self.running.items() if one is not process}

    def replaced(self, node: NodeId) -> None:
        """Note that an operator has taken the storage of *node* away, until it next starts."""
        self._replaced.add(node)

    # Checks.

    def require_not_intact(self, what: str, *processes: Process) -> None:
        """Check a halt or a mark of one process, or a refusal between two. See `intact`."""
        if any(process.is_impostor for process in processes):
            return
        disks = {node: disk for node, disk in self.disks.items() if node not in self._replaced}
        intact = intact_quorum(disks, self.history)
        is_spared = not intact.issuperset(process.server.id for process in processes)
        message = "{} hold every committed entry, but {}"
        require(is_spared, "IntactQuorum", message, sorted(intact), what)

    def look(self) -> None:
        """Check the invariants of the whole cluster."""
        if not self.checks_invariants or self._origin is None:
            return
        servers = {node: self._with_true_lease(one.server) for node, one in self.running.items()}
        for node, server in servers.items():
            disk_will_agree(server, self.disks[node].image, self.disks[node].pending)
        if not self.is_misled:
            origin = self._origin
            initial = origin.log.configuration_at(origin.log.last_index, origin.snapshot).members
            disks = {peer: _EMPTY for server in servers.values() for peer in server.peers}
            disks |= dict.fromkeys(initial, origin)
            disks |= {node: disk.image for node, disk in self.disks.items()}
            check_cluster(Cluster(servers, disks), self.history)

    def _with_true_lease(self, server: Server) -> Server:
        role = server.role
        if isinstance(role, core.Leader) and role.lease and not self.may_use_lease(server):
            return replace(server, role=replace(role, lease=None))
        return server

    def finish(self) -> None:
        """Run the checks that come at the end of a run."""
        self.look()
        for process in self.running.values():
            process.stop_recording()
        if self.recordings:
            report = conformance.check(self.recordings)
            require(not report.violations, "Conformance", "{}", report)
            self.watcher.counts["records under the conformance check"] += report.records


class RecordingObserver(ClusterObserver):
    """Only records, for tests in which another check must be the one that finds a mistake."""

    def new_process(self, node: NodeId, *, is_impostor: bool = False, **recording) -> Process:
        return super().new_process(node, **recording)

    def started(self, process: Process, server: Server, *_: object) -> None:
        process.server = server

    def stepped(
        self, process: Process, _old: Server, _event: Event, new: Server, *_: object
    ) -> None:
        process.server = new

    def written(self, *_: object) -> None:
        pass


def _is_a_claim(message: core.Message) -> bool:
    """Whether the receiver of *message* relies on its sender's storage."""
    if isinstance(message, core.RequestVoteResponse):
        return message.vote_granted
    if isinstance(message, core.AppendEntriesResponse):
        return message.success or message.read_round > 0
    return not isinstance(message, core.PreVoteRequest | core.PreVoteResponse)
