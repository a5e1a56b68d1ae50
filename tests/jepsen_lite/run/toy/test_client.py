"""How the calls of a target's client become outcomes. No process is started."""

import asyncio
import errno
import json
import sys
import threading
from contextlib import suppress
from pathlib import Path

import pytest

from jepsen_lite import Node, Refused, Request, Target, TargetError
from jepsen_lite.errors import OutOfResources
from jepsen_lite.history import EventType
from jepsen_lite.run.recovery.statistics.samples import Result
from jepsen_lite.user_code.async_mistakes import LoopWatch
from jepsen_lite.user_code.hooks import call_hook, raise_if_loop_is_blocked, separate_loop
from jepsen_lite.workload.catalogue import Set
from jepsen_lite.workload.clients.target_client import REFUSALS_MAX, TargetClient

pytestmark = pytest.mark.anyio

NODE = Node(name="n1", index=0, dir=Path(), host="127.0.0.1", listen={}, public={})
ADD = Request("add", None, 1)


class Scripted(Target):
    """Its clients have the function *add* as their method. It counts them."""

    connect_seconds = 60.0

    def __init__(self, add):
        self.add, self.opened, self.closed = add, 0, 0

    def client(self, node):
        self.opened += 1
        return self

    def close(self):
        self.closed += 1


def client_of(target, timeout=60.0):
    return TargetClient(target, NODE, Set().perform, timeout)


async def outcome_of(target, request=ADD):
    client = client_of(target)
    with separate_loop():
        try:
            return await client.perform(request)
        finally:
            await client.close()


def raising(error):
    def add(element):
        raise error

    async def add_async(element):
        raise error

    return add, add_async


@pytest.mark.parametrize("style", [0, 1], ids=["blocking", "async"])
@pytest.mark.parametrize(
    "error, expected",
    [
        (Refused("not the leader"), EventType.FAIL),
        (ConnectionRefusedError(), EventType.INFO),
        (KeyError("value"), EventType.INFO),
        (asyncio.CancelledError(), EventType.INFO),
        (StopIteration(), EventType.INFO),
    ],
)
async def test_only_refused_is_definite(error, expected, style):
    outcome = await outcome_of(Scripted(raising(error)[style]))

    assert outcome.type is expected
    assert not outcome.is_response
    assert type(error).__name__ in outcome.error


async def test_nothing_was_sent_if_the_constructor_raises():
    target = Scripted(None)
    target.client = raising(OSError("no route"))[0]

    outcome = await outcome_of(target)

    assert (outcome.type, outcome.error) == (EventType.FAIL, "OSError: no route")


async def test_a_timeout_of_the_constructor_is_not_described_as_one_of_the_request():
    release = threading.Event()
    target = Scripted(None)
    target.client = lambda _: release.wait()
    target.connect_seconds = 0.02

    outcome = await client_of(target).perform(ADD)
    release.set()

    assert outcome.type is EventType.FAIL
    assert outcome.error == "the client could not be created within 0.02 s (connect_seconds)"


async def test_connecting_has_its_own_timeout_and_that_of_a_final_read_doubles():
    async def add(element):
        await asyncio.Event().wait()

    client = TargetClient(Scripted(add), NODE, Set().perform, 1e-9, is_patient=True)

    errors = [(await client.perform(ADD)).error for _ in range(2)]

    assert errors == ["no response within 1e-09 s", "no response within 2e-09 s"]


@pytest.mark.parametrize("error, opened", [(OSError(), 2 * REFUSALS_MAX), (Refused(), 2)])
async def test_a_client_is_closed_and_replaced_after_errors(error, opened, monkeypatch):
    monkeypatch.setattr("jepsen_lite.workload.clients.target_client.CLOSE_SECONDS", 60)
    target = Scripted(raising(error)[0])
    client = client_of(target)

    for _ in range(2 * REFUSALS_MAX):
        await client.perform(ADD)

    assert (target.opened, target.closed) == (opened, opened)


async def test_blocking_calls_of_one_client_use_one_thread():
    threads = set()
    client = client_of(Scripted(lambda _: threads.add(threading.current_thread())))

    for _ in range(3):
        await client.perform(ADD)
    await client.close()

    assert len(threads) == 1
    assert threading.current_thread() not in threads


async def test_calls_that_never_return_do_not_disable_the_client():
    release = threading.Event()
    client = client_of(Scripted(lambda _: release.wait()), timeout=1e-9)

    errors = {(await client.perform(ADD)).error for _ in range(70)}
    release.set()

    assert errors == {"no response within 1e-09 s"}


@pytest.mark.parametrize(
    "place, replacement",
    [
        ("threading.Thread.start", raising(RuntimeError("can't start new thread"))[0]),
        (f"{__name__}.Scripted.client", lambda *_: raising(OSError(errno.EMFILE, ""))[0](0)),
        ("jepsen_lite.user_code.hooks.Worker.submit", lambda *_: raising(MemoryError)[0](0)),
    ],
    ids=["threads", "descriptors", "memory"],
)
async def test_a_lack_of_resources_is_no_outcome(place, replacement, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(place, replacement)
        with pytest.raises(OutOfResources):
            await client_of(Scripted(lambda _: None)).perform(ADD)


@pytest.mark.parametrize(
    "base, name, refusal", [(Refused, "Busy", True), (OSError, "RefusedStream", False)]
)
async def test_the_class_of_an_error_makes_it_a_refusal_and_not_its_name(base, name, refusal):
    target = Scripted(None)
    target.client = raising(type(name, (base,), {})())[0]

    outcome = await outcome_of(target)

    assert outcome.extra()["refusal"] is refusal
    assert Result.of(outcome, 0) is (Result.NEW_REFUSAL if refusal else Result.ERROR)


async def test_a_coroutine_that_ignores_cancellation_still_times_out():
    release = threading.Event()

    async def add(element):
        while not release.is_set():
            with suppress(asyncio.CancelledError):
                await asyncio.sleep(0.01)

    client = client_of(Scripted(add), timeout=0.02)
    with separate_loop():
        await client.connect()
        outcome = await client.perform(ADD)
        release.set()

    assert outcome.type is EventType.INFO


@pytest.mark.parametrize(
    "add, message",
    [
        (lambda _: elemnt, "NameError: name 'elemnt'"),  # noqa: F821
        (lambda element: element.encode(), "AttributeError: 'int' object"),
        (lambda element: "set/" + element, "TypeError: can only concatenate"),
        (lambda: None, "takes 0 positional arguments"),
        (lambda _: sys.exit(1), "tried to exit"),
        (None, r"no method add\(\)"),
    ],
)
async def test_a_programming_error_is_a_mistake_in_the_target(add, message):
    with pytest.raises(TargetError, match=message) as raised:
        await outcome_of(Scripted(add))

    assert "hooks.py" not in str(raised.value)


async def send(element):
    pass


async def forgets_await(element):
    send(element)


def cannot_await(element):
    send(element)


async def returns_coroutine(element):
    return send(element)


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
@pytest.mark.parametrize(
    "add, message",
    [
        (forgets_await, r"(?s)without awaiting it.*test_client.py.*send\(element\)"),
        (cannot_await, r"(?s)without awaiting it.*test_client.py.*send\(element\)"),
        (returns_coroutine, r"returned the coroutine send\(\)"),
    ],
)
async def test_a_missing_await_is_a_mistake(add, message):
    with pytest.raises(TargetError, match=message):
        await outcome_of(Scripted(add))


@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
async def test_a_coroutine_that_was_not_needed_is_no_mistake():
    async def add(element):
        first, _spare = send(element), send(element)
        await first

    assert (await outcome_of(Scripted(add))).type is EventType.OK


@pytest.mark.long
@pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")
async def test_a_blocked_event_loop_is_a_mistake(monkeypatch):
    monkeypatch.setattr("jepsen_lite.user_code.async_mistakes.ASLEEP_SECONDS_MAX", 0.3)
    release = threading.Event()

    async def add(element):
        release.wait()

    client = client_of(Scripted(add), timeout=0.05)

    async def keep_adding():
        while True:
            await client.perform(ADD)

    with separate_loop(), pytest.raises(TargetError, match=r"(?s)blocks the.*release.wait\(\)"):
        await asyncio.wait_for(keep_adding(), 60)
    release.set()


@pytest.mark.skipif(sys.platform != "linux", reason="needs /proc")
async def test_a_loop_that_waits_for_the_cpu_is_not_blocked(monkeypatch):
    monkeypatch.setattr("jepsen_lite.user_code.async_mistakes.ASLEEP_SECONDS_MAX", 0.002)
    monkeypatch.setattr("jepsen_lite.user_code.async_mistakes.TICK_SECONDS", 0.001)
    ticks, release = threading.Semaphore(0), threading.Event()
    monkeypatch.setattr(LoopWatch, "_state", lambda _: ticks.release() or (False, 0.0))

    async def add(element):
        while ticks.acquire(blocking=False):
            pass
        for _ in range(10):
            ticks.acquire()
        waited.set()
        release.wait()

    waited = threading.Event()
    with separate_loop():
        adding = asyncio.create_task(client_of(Scripted(add)).perform(ADD))
        await asyncio.to_thread(waited.wait)
        try:
            raise_if_loop_is_blocked()
        finally:
            release.set()
            await adding


async def test_a_type_error_inside_a_library_is_only_an_unknown_outcome():
    outcome = await outcome_of(Scripted(lambda _: json.loads(None)))

    assert outcome.type is EventType.INFO


async def test_a_generator_is_consumed_outside_the_harness():
    def elements():
        yield int(threading.current_thread().name == "target")

    target = Scripted(None)
    target.elements = elements

    assert (await outcome_of(target, Request("read"))).value == [1]


async def test_a_hook_that_hangs_or_raises_is_a_mistake():
    release = threading.Event()

    with pytest.raises(TargetError, match=r"Event.wait\(\) did not return within 0.01 s"):
        await call_hook(release.wait, within=0.01)
    release.set()
    with pytest.raises(TargetError, match=r"(?s)test_client.py.*OSError: disk full"):
        await call_hook(raising(OSError("disk full"))[0], 1)
