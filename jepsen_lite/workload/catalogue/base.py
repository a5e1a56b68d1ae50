"""The base class of all workloads, and the helpers that they share."""

from __future__ import annotations

import inspect
import reprlib
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from random import Random
from typing import Any, ClassVar, Final, TypeAlias

from jepsen_lite.errors import TargetError
from jepsen_lite.history import EventType
from jepsen_lite.workload.backlog import Backlog
from jepsen_lite.workload.clients.request import Outcome, Request
from jepsen_lite.workload.generators import Generator

Call: TypeAlias = Callable[..., Awaitable[Any]]
"""`await call("write", key, value)` calls that method of the client, and raises what it raises."""

Ask: TypeAlias = Callable[[Request], Awaitable[Outcome]]
"""`await ask(request)` performs and records a request, and returns its outcome."""

FALLBACKS_MAX: Final = 10
"""How many requests in a row `Cautious` replaces, in case the system rejects just those."""

_DECIDE_READS: Final = ("final", "again", "perform", "generator", "reader", "model")
"""The members that decide what the final requests do, and whether earlier reads may be judged."""


class Workload:
    """The requests of a test, and the way to perform them. A run makes one instance.

    A subclass sets `name`, `model` and `methods`, and defines `request`. If the names of its
    operations are not the names of the client's methods, it also defines `perform`.

    *offered* holds the names of the client's methods, so that a workload can use optional ones.
    """

    name: ClassVar[str]
    model: ClassVar[str]
    """The name of the model that checks the history."""
    options: ClassVar[Mapping[str, object]] = {}
    """The keyword arguments for the model's checker."""
    methods: ClassVar[tuple[str, ...]]
    """The methods that the client must have."""
    final_only_reads: ClassVar[bool] = False
    """Whether the final requests change nothing, so that a run may also send them between faults.

    A subclass does not inherit True if it overrides `final`, `again`, `perform`, `generator`,
    `reader` or `model`.
    """

    def __init_subclass__(cls, **keywords: object) -> None:
        """Withdraw `final_only_reads` if the class that has set it could not know of the hooks."""
        super().__init_subclass__(**keywords)
        owner = next(one for one in cls.__mro__ if "final_only_reads" in vars(one))
        find = inspect.getattr_static
        if any(find(cls, name, None) is not find(owner, name, None) for name in _DECIDE_READS):
            cls.final_only_reads = False

    def __init__(self, offered: Collection[str] = ()) -> None:
        self.offered = frozenset(offered)

    @classmethod
    def methods_for(cls, offered: Collection[str]) -> tuple[str, ...]:  # noqa: ARG003
        """Return the methods that a client must have, given that it has those in *offered*."""
        return cls.methods

    async def setup(self, call: Call) -> None:
        """Prepare the system before the load. This is not recorded, and it may be retried."""

    def request(self, rolls: Random) -> Request:
        """Return a random request, using *rolls* for every random choice."""
        raise NotImplementedError(f"{type(self).__name__} must define request or generator")

    def generator(self, rolls: Random, client: int) -> Generator:  # noqa: ARG002
        """Return the generator of the client with the number *client*.

        Override this instead of `request` if a client's next request depends on its last outcome.
        """
        return Repeat(lambda: self.request(rolls))

    def reader(self, rolls: Random) -> Generator | None:  # noqa: ARG002
        """Return the generator of a client that only reads, or None if the workload has none.

        Each node gets one such client. At a node that is cut off, the other clients spend their
        time waiting for writes, so they would seldom see a stale read.
        """
        return None

    def writer(self, rolls: Random) -> Generator | None:  # noqa: ARG002
        """Return the generator of a client that only writes, or None if the workload has none.

        Each node gets one such client. It keeps writing at a node that blocks reads.
        """
        return None

    def read_back(self, request: Request) -> Request | None:  # noqa: ARG002
        """Return a read that shows whether *request* took effect, or None if none is needed.

        The read is sent to every node if *request* is slow or its outcome is unknown.
        """
        return None

    def is_progress(self, request: Request, outcome: Outcome) -> bool:
        """Return whether *outcome* shows that the system accepts writes.

        By default, every success does, except that of a read, a probe or a read-only transaction.
        """
        if outcome.type is not EventType.OK:
            return False
        if request.f == "txn" and isinstance(request.value, list):
            return not all(isinstance(step, list) and step[:1] == ["r"] for step in request.value)
        if request.f == "read":
            return False
        # If the client has only one method, the probe has to use it even if it writes.
        return request.f != self.probe().f or len(self.methods) == 1

    async def perform(self, call: Call, request: Request) -> Outcome:
        """Perform *request*. The value of an `ok` outcome is recorded as the completion's value.

        By default, call the method `request.f` with the key and the value, omitting any None.
        Exceptions of the client pass through. Raise `TargetError` for a result of the wrong type.
        """
        arguments = (one for one in (request.key, request.value) if one is not None)
        return ok(await call(request.f, *arguments))

    def probe(self) -> Request:
        """Return a harmless request that shows whether a node is ready. It is not recorded."""
        return Request("read", None)

    def final(self) -> Iterable[Request]:
        """Return the requests that are sent to every node after the last fault is healed."""
        return ()

    def again(self, request: Request, outcome: Outcome) -> bool | Request:  # noqa: ARG002
        """Return whether to send the final *request* to the same node again after it succeeded.

        Return a request to send that one next instead.
        """
        return False

    def expects_more(self) -> bool:
        """Return whether to repeat the final requests, because a result may still turn up."""
        return False

    async def backlog(self, call: Call) -> Backlog | None:  # noqa: ARG002
        """Return the state of the work that the system does in the background, if there is any.

        The next fault waits for that work. This is not recorded, and it is retried if it raises.
        """
        return None

    async def confirm_progress(self, ask: Ask) -> str:  # noqa: ARG002
        """Return why the system is stuck, or "" if it is not. *ask* sends requests to one node.

        This is called after the final requests. It is retried at each node until it returns "".
        """
        return ""


class Repeat:
    """A generator that calls *choose* for each request, and *notify*, if any, with its outcome."""

    def __init__(
        self,
        choose: Callable[[], Request],
        notify: Callable[[Request, Outcome], None] | None = None,
    ) -> None:
        self._choose, self._notify = choose, notify

    def next(self, process: int) -> Request:  # noqa: ARG002
        """Return the next request."""
        return self._choose()

    def heard(self, request: Request, outcome: Outcome) -> None:
        """Pass the outcome on."""
        if self._notify is not None:
            self._notify(request, outcome)


class Paced(Repeat):
    """A `Repeat` whose client process stays idle until *take_turn* returns true."""

    def __init__(
        self,
        choose: Callable[[], Request],
        take_turn: Callable[[], bool],
        notify: Callable[[Request, Outcome], None] | None = None,
    ) -> None:
        super().__init__(choose, notify)
        self.take_turn = take_turn


class Cautious:
    """Wraps *generator*. After an unknown outcome, *fallback* chooses until there is a response.

    Some operations, such as a dequeue, can hide a loss if their outcome is unknown. A client should
    not keep sending those to a node that is in trouble.
    """

    def __init__(self, generator: Generator, fallback: Callable[[], Request]) -> None:
        self._generator, self._fallback = generator, fallback
        self._failures = 0
        """How many requests in a row had no response, from one with an unknown outcome on."""

    def next(self, process: int) -> Request:
        """Return the next request."""
        is_cautious = self._failures % (FALLBACKS_MAX + 1) != 0
        return self._fallback() if is_cautious else self._generator.next(process)

    def heard(self, request: Request, outcome: Outcome) -> None:
        """Count the requests without a response, and pass the outcome on."""
        if outcome.is_response:
            self._failures = 0
        elif self._failures or outcome.type is EventType.INFO:
            self._failures += 1
        self._generator.heard(request, outcome)


def overrides(
    workload: Workload | type[Workload], hook: str, base: type[Workload] = Workload
) -> bool:
    """Return whether *workload*, an instance or a class, has replaced the *hook* of *base*."""
    return inspect.getattr_static(workload, hook) is not inspect.getattr_static(base, hook)


def may_read_early(workload: Workload) -> bool:
    """Return `final_only_reads`, unless the constructor of *workload* has replaced a hook."""
    return workload.final_only_reads and vars(workload).keys().isdisjoint(_DECIDE_READS)


def ok(value: Any = None) -> Outcome:
    """Return the outcome of an operation that took effect and returned *value*."""
    return Outcome(type=EventType.OK, value=value)


def fail(error: str) -> Outcome:
    """Return the outcome of an operation that definitely had no effect, because of *error*."""
    return Outcome(type=EventType.FAIL, error=error)


def wrong_result(method: str, result: object, expected: str) -> TargetError:
    """Return the error for a client whose *method* returned *result* instead of *expected*."""
    return TargetError(
        f"the client's {method}() returned {reprlib.repr(result)}, but it must return {expected}"
    )


def is_integer(thing: object) -> bool:
    """Return whether *thing* is an integer. A boolean does not count."""
    return isinstance(thing, int) and not isinstance(thing, bool)


async def succeeded(call: Call, method: str, *arguments: object) -> bool:
    """Call a *method* that must return True or False, and return its result."""
    result = await call(method, *arguments)
    if not isinstance(result, bool):
        raise wrong_result(method, result, "True or False")
    return result
