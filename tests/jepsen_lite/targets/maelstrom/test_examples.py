"""Each example passes its workload, and fails it once a bug is planted.

A scenario takes the place of a run's random load and faults. Each of its steps waits for a result
and not for a time, so the verdict does not depend on the speed of the machine.
"""

import asyncio
import json
from contextlib import nullcontext
from itertools import count, permutations
from random import Random

import pytest

from jepsen_lite import TargetError
from jepsen_lite.checkers.registry import check_without_agreement, load_history
from jepsen_lite.history import EventType
from jepsen_lite.machine.proxy.links import Fate, Link
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.run_checks.record import HISTORY
from jepsen_lite.targets.maelstrom.run import MaelstromFaults, MaelstromLoad
from jepsen_lite.workload.clients.request import REFUSED, Request
from tests.support.planted import first_in_ci

pytestmark = pytest.mark.long

READ = Request("read", None)
POLL_SECONDS = 0.05


class Steps:
    """The steps of a scenario. Its requests are recorded in the history of *live*."""

    def __init__(self, live, load):
        self._cluster, self._recorder = live.cluster, live.recorder
        self._load = load.bound
        self._rng = Random(0)
        self._processes = count(1_000_000)  # the final reads use low numbers
        self._cut = []

    def generate(self, f=None):
        """Return the workload's next random request, or the next one that is named *f*."""
        request = self._load.workload.request(self._rng)
        return request if f in {None, request.f} else self.generate(f)

    async def send(self, node, request):
        """Send *request* until *node* does not refuse it, and return the outcome."""
        while True:
            process, client = next(self._processes), self._load.client(node)
            self._recorder.invoke(process, request, {"node": node})
            outcome = await client.perform(request)
            self._recorder.complete(process, request, outcome, {"node": node})
            await client.close()
            if outcome.code != REFUSED:
                return outcome
            await asyncio.sleep(POLL_SECONDS)

    async def read_until(self, node, is_done, request=READ):
        while True:
            outcome = await self.send(node, request)
            if outcome.type is EventType.OK and is_done(outcome.value):
                return
            await asyncio.sleep(POLL_SECONDS)

    async def wait_for_agreement(self):
        while (await self.send("n0", READ)).value != (await self.send("n1", READ)).value:  # noqa: ASYNC110
            await asyncio.sleep(POLL_SECONDS)

    async def isolate(self, node):
        self._cut = [Link(*ends) for ends in permutations(self._cluster.nodes, 2) if node in ends]
        await self._cluster.proxy.cut(self._cut)

    async def wait_for_a_drop(self):
        while not any(one.packets_dropped for one in (await self._cluster.proxy.report()).links):  # noqa: ASYNC110
            await asyncio.sleep(POLL_SECONDS)

    async def heal(self):
        await self._cluster.proxy.heal(dict.fromkeys(self._cut, Fate.DELIVER))

    async def restart_all(self):
        await self._cluster.kill(self._cluster.nodes)
        await self._cluster.recover()
        await self._cluster.ready(0)


@pytest.fixture
def play(run, monkeypatch):
    """Return a function like `run`, whose first argument is the scenario."""

    def play(scenario, *arguments, **keywords):
        monkeypatch.setattr(MaelstromLoad, "at_work", lambda *_: nullcontext())
        monkeypatch.setattr(
            MaelstromFaults, "inject", lambda self, live, _: scenario(Steps(live, self._load))
        )
        return run(*arguments, **keywords)

    return play


async def concurrent_requests(steps):
    await asyncio.gather(*(steps.send(node, steps.generate()) for node in ["n0", "n1"] * 15))


async def ids_around_a_restart(steps):
    await steps.send("n0", steps.generate())
    await steps.restart_all()
    await steps.send("n0", steps.generate())
    await steps.send("n1", steps.generate())


async def dropped_broadcast(steps):
    """A correct node repeats the first value, at the latest when it sends the second one."""
    first, second = steps.generate("add"), steps.generate("add")
    await steps.isolate("n1")
    await steps.send("n0", first)
    await steps.wait_for_a_drop()
    await steps.heal()
    await steps.send("n0", second)
    await steps.read_until("n1", lambda values: second.value in values)


async def add_before_a_restart(steps):
    await steps.send("n0", steps.generate("add"))
    await steps.restart_all()
    await steps.wait_for_agreement()


def adds_during_a_partition(one, other):
    async def scenario(steps):
        await steps.isolate("n1")
        await steps.send("n0", Request("add", None, one))
        await steps.send("n1", Request("add", None, other))
        await steps.heal()
        await steps.wait_for_agreement()

    return scenario


CASES = {
    "echo": ("echo.py", concurrent_requests, ('= request["echo"]', '= "hello"'), "unexpected"),
    "unique-ids": ("unique_ids.py", ids_around_a_restart, ("{start}-", ""), "duplicated"),
    "broadcast": (
        "broadcast.py",
        dropped_broadcast,
        ("list(missing)})", "list(missing)}); known.update(missing)"),
        "stale",
    ),
    "g-set": ("g_set.py", add_before_a_restart, ("log.seek(0)", ""), "lost"),
    "g-counter": (
        "g_counter.py",
        adds_during_a_partition(3, 4),
        ('"to": old', '"to": 1 + old'),
        "wrong-count",
    ),
    "pn-counter": (
        "pn_counter.py",
        adds_during_a_partition(3, -5),
        ('request["delta"]', 'abs(request["delta"])'),
        "wrong-count",
    ),
    "txn-rw-register": (
        "txn.py",
        concurrent_requests,
        ("new[str(key)] = value", "pass"),
        "internal",
    ),
}
"""For each workload: the example, the scenario, a bug, and the finding that the bug causes."""


def assert_is_correct(result):
    """Check the model's verdict. A scenario has too few requests to pass the check `load`."""
    assert result.checks[0].valid is Verdict.TRUE, result
    assert result.verdict is not Verdict.FALSE, result


def assert_finds(kind, result):
    assert result.verdict is Verdict.FALSE, result
    assert kind in {finding.kind for finding in result.findings}, result


@pytest.mark.parametrize("workload", CASES)
def test_each_example_passes(play, workload):
    name, scenario, _, _ = CASES[workload]

    assert_is_correct(play(scenario, name, workload))


@pytest.mark.parametrize("workload", CASES)
def test_each_workload_catches_a_bug(play, workload):
    name, scenario, bug, kind = CASES[workload]

    assert_finds(kind, play(scenario, name, workload, bug=bug))


def test_transactions_on_lin_kv_are_strictly_serializable(play):
    assert_is_correct(play(concurrent_requests, "txn.py", "txn-list-append"))


async def produce_and_consume(steps):
    """Send more messages to one key than a poll returns, and then poll and commit the first."""
    sends = [Request("send", None, {"key": "0", "msg": -number}) for number in range(1, 13)]
    await asyncio.gather(*map(steps.send, ["n0", "n1"] * 6, sends))
    await steps.send("n0", Request("poll", None, {"0": 1, "1": 0}))
    await steps.send("n0", Request("commit_offsets", None, {"0": 1}))


def test_the_kafka_example_passes(play):
    result = play(produce_and_consume, "kafka.py", "kafka")

    assert_is_correct(result)
    assert result.checks[0].details["polled_count"] == 12


@pytest.mark.parametrize(
    "bug",
    [
        ("log[start : start + POLL_MAX]", "log[start : start + 1] or None"),
        ('{"msgs": messages}', '{"msgs": messages} if request["msg_id"] % 3 == 0 else {}'),
        ('{"msgs": messages}', '{"msgs": messages if node.id == "n0" else None}'),
        (
            "offset for key, offset in offsets.items() if",
            "offset or 0 for key, offset in offsets.items() if 1 or",
        ),
    ],
    ids=["short polls", "empty polls", "a lagging node", "0 for no commit"],
)
def test_kafka_accepts_other_correct_nodes(play, bug):
    assert_is_correct(play(produce_and_consume, "kafka.py", "kafka", bug=bug))


@pytest.mark.parametrize(
    "bug, kind",
    first_in_ci(
        [
            (
                ("f\"log/{request['key']}\"", "f\"log/{request['key']}{node.id}\""),
                "inconsistent-offsets",
            ),
            (('request["msg"]]', 'request["msg"], request["msg"]]'), "duplicated"),
            (("log[start : start + POLL_MAX]", "log[start : start + POLL_MAX : 2]"), "skipped"),
            (("log[start : start + POLL_MAX]", "log[start:-1]"), "lost"),
            (("log[start : start + POLL_MAX]", "log"), "nonmonotonic-poll"),
            (("max(old or 0, offset)", "offset + 2"), "uncommitted-offset"),
            (("await commit(key, offset)", "pass"), "lost-commit"),
        ]
    ),
)
def test_kafka_catches_a_bug(play, bug, kind):
    result = play(produce_and_consume, "kafka.py", "kafka", bug=bug)

    assert_finds(kind, result)
    assert kind in (result.folder / "report.html").read_text()


@pytest.mark.parametrize(
    "name, workload, bug, hint",
    [
        ("txn.py", "txn-rw-register", ("get(str(key))", "get(str(key), 0)"), "null, not 0"),
        ("txn.py", "txn-list-append", ("get(str(key))", "get(str(key), 0)"), "null for a missing"),
    ],
)
def test_a_node_that_reads_0_for_a_missing_key_gets_a_hint(play, name, workload, bug, hint):
    async def scenario(steps):
        await steps.send("n0", Request("txn", None, [["r", 0, None]]))

    try:
        output = str(play(scenario, name, workload, bug=bug))
    except TargetError as error:
        output = str(error)

    assert hint in output


async def appends_until_a_read_is_stale(steps):
    """Any round may give a stale read, as the tests of the services show."""
    read = Request("txn", None, [["r", 0, None]])
    for element in count(1):
        append = await steps.send("n0", Request("txn", None, [["append", 0, element]]))

        def has_element(result, element=element):
            return element in (result[0][2] or ())

        if append.type is EventType.OK and not has_element((await steps.send("n1", read)).value):
            await steps.read_until("n0", has_element, read)
            return


@pytest.mark.parametrize("store", ["seq-kv", "lww-kv"])
def test_transactions_on_a_weaker_store_are_not_strictly_serializable(play, store):
    bug = ('STORE = "lin-kv"', f'STORE = "{store}"')
    result = play(appends_until_a_read_is_stale, "txn.py", "txn-list-append", bug=bug)

    assert result.checks[0].valid is Verdict.FALSE, result
    if store == "seq-kv":
        history = load_history(result.folder / HISTORY, "list-append")
        # On this store, a final read may be stale too.
        weaker = check_without_agreement(history, "list-append", consistency="serializable")
        assert weaker.valid is Verdict.TRUE


async def write(steps, key):
    """A write may time out during an election. Each attempt has its own value."""
    for value in count(1):
        if (await steps.send("n0", Request("write", key, value))).type is EventType.OK:
            return


async def write_without_n2(steps):
    await write(steps, key=1)  # a new cluster needs all its members
    await steps.isolate("n2")
    await write(steps, key=0)


def test_raft_keeps_a_write_through_a_partition_and_a_restart(play):
    async def scenario(steps):
        await write_without_n2(steps)
        await steps.restart_all()
        await steps.heal()
        await steps.read_until("n2", lambda _: True, Request("read", 0))

    assert_is_correct(play(scenario, "raft.py", "lin-kv", nodes=3, options={"timeout": 5}))


def test_lin_kv_catches_a_read_that_does_not_ask_the_leader(play):
    async def scenario(steps):
        await write_without_n2(steps)
        await steps.read_until("n2", lambda _: True, Request("read", 0))

    bug = ("await outcome_of(replica.read(now()))", "")
    result = play(scenario, "raft.py", "lin-kv", bug=bug, nodes=3, options={"timeout": 5})

    assert result.checks[0].valid is Verdict.FALSE, result


@pytest.mark.parametrize(
    "bug, verdict",
    [
        (None, Verdict.TRUE),
        (('store[key] = command["to"]', "pass"), Verdict.FALSE),
        (('!= command["from"]', '!= command["to"]'), Verdict.FALSE),
    ],
)
def test_lin_kv_checks_the_outcome_of_a_cas(play, bug, verdict):
    async def scenario(steps):
        for f, value in ("cas", (0, 1)), ("write", 2), ("cas", (1, 3)), ("cas", (2, 4)):
            await steps.send("n0", Request(f, 0, value))

    assert play(scenario, "raft.py", "lin-kv", bug=bug, nodes=1).checks[0].valid is verdict


def test_a_restarted_node_gets_init_and_topology_again(play):
    options = {"log_messages": True}
    result = play(Steps.restart_all, "broadcast.py", "broadcast", nodes=1, options=options)
    lines = (result.folder / "messages.jsonl").read_text().splitlines()
    types = [message["body"]["type"] for message in map(json.loads, lines)]

    assert types == ["init", "init_ok", "topology", "topology_ok"] * 2 + ["read", "read_ok"]
