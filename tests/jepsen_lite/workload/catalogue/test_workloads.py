"""Each workload passes on a correct system in memory, and catches the bugs of a broken one."""

import functools
import itertools
from random import Random

import pytest

from jepsen_lite.checkers.registry import check_history, model_named
from jepsen_lite.errors import Refused, TargetError
from jepsen_lite.history import Event, EventType, History
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.workload.catalogue import WORKLOADS
from jepsen_lite.workload.clients.request import Outcome, Request
from tests.jepsen_lite.workload.catalogue.servers import State


class Correct(State):
    def __init__(self):
        super().__init__()
        self._calls = itertools.count(1)

    def sometimes(self):
        return next(self._calls) % 3 == 0

    def elements(self):
        return iter(self.set)

    def waiting(self):
        return [value for value, _ in self.queue.values()]


def finish(coroutine):
    """Run a coroutine that never waits."""
    try:
        coroutine.send(None)
    except StopIteration as stop:
        return stop.value
    raise AssertionError("the coroutine waited")


class Run:
    """Runs four clients in a random interleaving. Some calls are refused, lost or delayed."""

    def __init__(self, name, system, seed):
        self.system, self.rng = system, Random(seed)
        self.workload = workload = WORKLOADS[name](dir(system))
        self.events, self.delayed, self.processes = [], [], itertools.count()
        finish(workload.setup(self.call))
        assert finish(workload.perform(self.call, workload.probe())).type is EventType.OK
        generators = [workload.generator(self.rng, client) for client in range(3)]
        generators += filter(None, [workload.reader(self.rng)])
        self.clients = {generator: self.client(generator) for generator in generators}
        clients = list(self.clients.values())
        self.busy = set()
        for _ in range(900):
            next(self.rng.choice(clients))
            if self.delayed and self.rng.random() < 0.02:
                self.delayed.pop()()
        for node, request in itertools.product(["n1", "n2"], workload.final()):
            while workload.again(request, self.final(node, request)):
                pass

    def complete_pending(self):
        for generator, client in self.clients.items():
            while generator in self.busy:
                next(client)

    async def call(self, method, *arguments):
        return getattr(self.system, method)(*arguments)

    async def unreliable_call(self, method, *arguments):
        roll = self.rng.random()
        if roll < 0.02:
            raise Refused
        if roll < 0.04:
            self.delayed.append(functools.partial(getattr(self.system, method), *arguments))
            raise TimeoutError
        result = await self.call(method, *arguments)
        if roll < 0.06:
            raise TimeoutError
        return result

    def record(self, process, request, outcome=None, **extra):
        kind = outcome.type if outcome else EventType.INVOKE
        value = outcome.value if kind is EventType.OK else request.value
        fields = {"f": request.f, "key": request.key, "error": outcome and outcome.error}
        self.events.append(
            Event(process=process, type=kind, value=value, time=0, extra=extra, **fields)
        )

    def client(self, generator):
        for process in self.processes:
            request = generator.next(process)
            self.record(process, request)
            self.busy.add(generator)
            yield
            try:
                outcome = finish(self.workload.perform(self.unreliable_call, request))
            except Refused:
                outcome = Outcome(type=EventType.FAIL, error="refused")
            except TimeoutError:
                outcome = Outcome(type=EventType.INFO)
            yield
            self.record(process, request, outcome)
            generator.heard(request, outcome)
            self.busy.remove(generator)
            yield

    def final(self, node, request):
        process = next(self.processes)
        self.record(process, request, final=True, node=node)
        outcome = finish(self.workload.perform(self.call, request))
        self.record(process, request, outcome, final=True, node=node)
        return outcome

    def check(self):
        model = self.workload.model
        history = History.of(self.events, model_named(model))
        return check_history(history, model, **self.workload.options)


def broken(method, replacement, *, always=False):
    """Return a system that uses *replacement* for some calls of *method*."""

    def call(self, *arguments):
        chosen = replacement if always or self.sometimes() else getattr(Correct, method)
        return chosen(self, *arguments)

    return type("Broken", (Correct,), {method: call})()


def overdraw(system, source, destination, amount):
    system.accounts[source] -= amount
    system.accounts[destination] += amount
    return True


def only_deposit(system, source, destination, amount):
    system.accounts[destination] += amount
    return True


def steal(system, owner):
    system.owner = owner
    return True


NAMES = ["register", "set", "set-full", "bank", "counter", "unique-ids", "queue", "lock"]


@pytest.mark.parametrize("name", NAMES)
@pytest.mark.parametrize("seed", range(2))
def test_a_correct_system_passes(name, seed):
    result = Run(name, Correct(), seed).check()
    assert result.valid is Verdict.TRUE, result.message


@pytest.mark.parametrize(
    "name, method, replacement, kind",
    [
        ("register", "write", lambda *_: None, "lost"),
        ("set", "add", lambda *_: None, "lost"),
        ("set", "add", lambda system, element: system.set.update({element, -5}), "unexpected"),
        ("set-full", "elements", lambda system: sorted(system.set)[:-3], "stale"),
        ("bank", "transfer", only_deposit, "wrong-total"),
        ("bank", "transfer", overdraw, "negative-balance"),
        ("counter", "increment", lambda *_: None, "lost"),
        ("counter", "increment", lambda s, amount: Correct.increment(s, 2 * amount), "wrong-count"),
        ("unique-ids", "generate_id", lambda _: 0, "duplicated"),
        ("queue", "enqueue", lambda *_: None, "lost"),
        (
            "queue",
            "enqueue",
            lambda s, value: [State.enqueue(s, value) for _ in (1, 2)],
            "duplicated",
        ),
        ("lock", "acquire", steal, "two-owners"),
    ],
)
def test_a_bug_is_caught(name, method, replacement, kind):
    result = Run(name, broken(method, replacement), seed=0).check()
    assert result.findings[0].kind == kind


def test_the_drain_ends_although_the_queue_never_removes_a_value():
    system = broken("dequeue", lambda s: max(s.waiting(), default=None), always=True)
    assert Run("queue", system, seed=0).check().findings[0].kind == "duplicated"


def test_a_queue_that_repeats_the_value_of_a_probe_does_not_hang_a_dequeue():
    system = broken("dequeue", lambda s: s.waiting()[0], always=True)
    assert Run("queue", system, seed=0).check().valid is not Verdict.TRUE


def test_a_delayed_acquire_does_not_hold_the_lock_forever():
    workload, system = WORKLOADS["lock"](), Correct()
    generator = workload.generator(Random(0), 1)
    delayed = [generator.next(0) for _ in range(3)]
    for request in delayed:
        generator.heard(request, Outcome(type=EventType.INFO))

    async def call(method, owner):
        return getattr(system, method)(owner)

    def acquires_and_releases_within(steps):
        for _ in range(steps):
            request = generator.next(0)
            outcome = finish(workload.perform(call, request))
            generator.heard(request, outcome)
            is_new = request.value not in [acquire.value for acquire in delayed]
            if request.f == "release" and outcome.type is EventType.OK and is_new:
                return True
        return False

    for request in delayed:
        assert system.acquire(request.value["owner"])
        assert acquires_and_releases_within(12)


def confirm_progress(run):
    async def ask(request):
        return run.final("n1", request)

    return finish(run.workload.confirm_progress(ask))


@pytest.mark.parametrize("seed", range(8))
def test_a_correct_lock_is_granted_again_at_the_end(seed):
    run = Run("lock", Correct(), seed)
    for call in run.delayed:
        call()
    run.complete_pending()

    assert confirm_progress(run) == ""
    assert run.check().valid is Verdict.TRUE


def test_a_lock_that_is_stuck_at_the_end_is_reported():
    run = Run("lock", Correct(), seed=0)
    run.system.owner = "a forgotten session"

    assert "the lock was not granted after the healing" in confirm_progress(run)


def test_closing_the_clients_may_release_the_lock():
    run = Run("lock", Correct(), seed=0)
    run.complete_pending()
    assert confirm_progress(run) == ""
    run.system.owner = None

    assert confirm_progress(run) == ""
    assert run.check().valid is Verdict.TRUE


def test_an_owner_keeps_the_lock_while_its_node_does_not_respond():
    generator = WORKLOADS["lock"]().generator(Random(0), 1)
    sent = []
    for outcome in ["ok", "info", "fail", "ok", "info", "ok", "ok"]:
        sent.append(generator.next(0))
        generator.heard(sent[-1], Outcome(type=EventType(outcome)))
    assert [r.f for r in sent] == ["acquire", *["probe"] * 3, "release", "release", "acquire"]


def test_a_client_without_cas_is_only_asked_to_read_and_write():
    generator = WORKLOADS["register"](["read", "write"]).generator(Random(0), 0)
    assert {generator.next(0).f for _ in range(100)} == {"read", "write"}


@pytest.mark.parametrize(
    "name, sent, result, message",
    [
        ("register", Request("read", "k"), b"1", r"read\(\) returned b'1', but it must return a s"),
        ("register", Request("cas", "k", ("a", "b")), None, "must return True or False"),
        ("set", Request("read", None), {"1"}, "a collection of integers"),
        ("set", Request("read", None), None, "a collection of integers"),
        ("bank", Request("read", None), {"0": 1}, "a dict from integers to integers"),
        ("counter", Request("read", None), True, "an integer"),
        ("unique-ids", Request("generate", None), None, "an integer or a string"),
        ("queue", Request("dequeue", None), "1", "None if the queue is empty"),
        ("lock", Request("release", None, {"owner": "a"}), 1, "True or False"),
    ],
)
def test_a_result_of_the_wrong_type_is_a_mistake_in_the_target(name, sent, result, message):
    async def call(*_):
        return result

    with pytest.raises(TargetError, match=message):
        finish(WORKLOADS[name]().perform(call, sent))
