"""Connects the observer to whole nodes, which run as incarnations on the simulated loop."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from huffleraft.driver import Driver
from huffleraft.driver.gate import Gate
from huffleraft.driver.history import History
from huffleraft.node.runtime.step_log import StepLog
from huffleraft.node.store.memory import MemoryStore
from huffleraft.node.store.sqlite import SqliteStore
from jepsen_lite.targets.huffleraft.simulation.incarnation import NODE, Incarnation
from tests.verification.observer.cluster import ClusterObserver
from tests.verification.observer.knowledge import require_no_less
from tests.verification.observer.process import Process

_EXIT_CODES_OF_MARKS = (24, 26)


class ObservedNodes:
    """Reports every node of this program to *observer*, so use it in a program with one run.

    A node would catch a failed check, so that is passed to *fail*. *is_impostor* gets the name of
    a machine that is starting.
    """

    def __init__(
        self,
        observer: ClusterObserver,
        fail: Callable[[AssertionError], None],
        is_impostor: Callable[[str], bool] = lambda _: False,
    ) -> None:
        self._observer, self._fail, self._is_impostor = observer, fail, is_impostor
        self._processes: dict[Incarnation, Process] = {}
        self._nonces: dict[int, Incarnation] = {}
        self._histories: dict[Incarnation, History] = {}
        """What each start of a node has last found in its store, or written to it."""
        self._latest: dict[str, Incarnation] = {}
        """The last start of each member that was no impostor."""
        self._has_failed = False
        self._after(StepLog, "recovered", self._recovered)
        self._after(StepLog, "stepped", lambda _, *step: self._process().stepped(*step))
        self._after(Driver, "written", self._written)
        self._after(Gate, "attach", self._attached)
        self._after(Gate, "refuse", self._refused)
        for store in (MemoryStore, SqliteStore):
            self._observe_writes(store)

    def stopped(self, life: Incarnation, error: Exception | None = None) -> None:
        """Report that *life* was killed, or has exited with or without an *error*."""
        if process := self._processes.pop(life, None):
            process.stopped()
            if getattr(error, "exit_code", None) in _EXIT_CODES_OF_MARKS:
                with self._reporting():
                    self._observer.require_not_intact(f"{life.node} exited: {error}", process)

    def _after(self, owner: type, name: str, hook: Callable[..., None]) -> None:
        method = getattr(owner, name)

        def hooked(*arguments, **options):
            result = method(*arguments, **options)
            if not self._has_failed and NODE.get().is_running:
                with self._reporting():
                    hook(*arguments)
            return result

        setattr(owner, name, hooked)

    def _observe_writes(self, store: type) -> None:
        write = store.write

        async def write_and_check(instance, writes, history=None):
            await write(instance, writes, history)
            if history and (life := NODE.get()) in self._histories:
                with self._reporting():
                    require_no_less(life.node, self._histories[life], history)
                self._histories[life] = history

        store.write = write_and_check

    @contextmanager
    def _reporting(self) -> Iterator[None]:
        try:
            yield
        except AssertionError as error:
            self._has_failed = True
            self._fail(error)

    def _process(self) -> Process:
        return self._processes[NODE.get()]

    def _recovered(self, _log, server, effects, now) -> None:
        life = NODE.get()
        process = self._observer.new_process(server.id, is_impostor=self._is_impostor(life.node))
        self._processes[life] = process
        process.recovered(server, effects, now)

    def _attached(self, gate, _driver, history, *_) -> None:
        life = self._nonces[gate.nonce] = NODE.get()
        if life not in self._processes:  # a gate begins with a placeholder
            return
        self._histories[life] = history
        if not self._process().is_impostor:
            earlier, self._latest[gate.server.id] = self._latest.get(gate.server.id, life), life
            require_no_less(life.node, self._histories[earlier], history)

    def _written(self, _driver, batch) -> None:
        self._process().written(batch.writes[-1].write)

    def _refused(self, gate, peer, passport, refused, *_) -> None:
        pair = [self._processes.get(self._nonces.get(one.nonce)) for one in (gate, passport)]
        if all(pair):
            what = f"{gate.server.id} refused the healthy {peer}: {refused.why}"
            self._observer.require_not_intact(what, *pair)
