"""All nodes start from the same initial values, whatever their own class says."""

import uuid

import msgspec
import pytest

from huffleraft import MemoryCluster, command, query
from huffleraft.core import Configuration, Entry
from huffleraft.errors import MachineMismatch
from huffleraft.node.classes.every_node import initial
from huffleraft.node.classes.messages import SHARE_INITIAL, decode_entry
from huffleraft.testing import check_machine
from tests.huffleraft.node.classes.mistakes import module_of
from tests.huffleraft.node.classes.replica import Replica, call, for_many_seeds

METHODS = """
    @command
    def sell(self): SELL

    @query
    def left(self): return LEFT
"""
NUMBER = "self.stock -= 1", "self.stock"
SHOPS = {
    "annotated": ("stock: int = START", *NUMBER),
    "not annotated": ("stock = START", *NUMBER),
    "in __init__": ("def __init__(self): self.stock = START", *NUMBER),
    "a container": ("stock: list[int] = list(range(START))", "self.stock.pop()", "len(self.stock)"),
    "renamed": ("stock: int = START; __stored_as__ = {'stock': 'count'}", *NUMBER),
    "saved by the class": (
        """stock = START
    def save(self): return b"%d" % self.stock
    def load(self, saved): self.stock = int(saved)""",
        *NUMBER,
    ),
}


def version(start, case="annotated", more=""):
    state, sell, left = SHOPS[case]
    methods = METHODS.replace("SELL", sell).replace("LEFT", left)
    return module_of(f"class Shop:\n    {state}{methods}{more}".replace("START", str(start))).Shop


def propose(leader, name="sell"):
    """Return the next entry as *leader* would append it now."""
    leader.now = getattr(leader, "now", 0) + 2
    asked = SHARE_INITIAL if name is None else call(leader.kind, name)
    return leader.machine.as_proposed(asked, 1, leader.now, leader.level)


async def append(payload, *nodes):
    for node in nodes:
        node._log.append(Entry(1, len(node._log) + 1, payload))
        await node.machine.apply(node._log[-1:])


async def join(kind, member):
    """Return a new node with the class *kind*, which replays the log of *member*."""
    node = Replica(kind, member.level)
    node._log = list(member._log)
    await node.start()
    return node


async def read(node, name="left"):
    return msgspec.msgpack.decode((await node.call(name)).value)


@pytest.mark.anyio
@pytest.mark.parametrize("case", SHOPS)
@pytest.mark.parametrize("sales", [0, 3])
async def test_an_edited_initial_value_changes_no_node(case, sales):
    first = await Replica.open(version(10, case))
    for name in ["sell"] * sales or [None]:
        await append(propose(first, name), first)
    crashed, joiner = [await join(version(20, case), first) for _ in range(2)]
    await first.restart(version(20, case))
    await crashed.restart(version(30, case))
    assert [await read(node) for node in (first, crashed, joiner)] == [10 - sales] * 3
    assert len({await node.machine.digest() for node in (first, crashed, joiner)}) == 1
    assert [bool(decode_entry(one.payload).offer) for one in first._log[2:]].count(True) == 1


@pytest.mark.anyio
async def test_states_are_compared_only_once_the_initial_values_are_in_use():
    nodes = [await Replica.open(version(start)) for start in (10, 20)]
    assert nodes[0].machine.state_parts() == nodes[1].machine.state_parts()
    await append(propose(nodes[0], None), *nodes)
    nodes[1].state["stock"] = 5
    assert nodes[0].machine.state_parts() != nodes[1].machine.state_parts()


@pytest.mark.anyio
async def test_a_constant_can_still_be_edited():
    limit = "    LIMIT = {}\n    @query\n    def limit(self): return self.LIMIT"
    node = await Replica.open(version(10, more=limit.format(1)))
    await append(propose(node), node)
    await node.restart(version(10, more=limit.format(2)))
    assert await read(node, "limit") == 2


BONUS = "    bonus: int = {}\n    @query\n    def extra(self): return self.bonus"


@pytest.mark.anyio
async def test_an_added_attribute_reaches_a_node_that_gets_the_new_class_later():
    leader, other = await Replica.open(version(10)), await Replica.open(version(10))
    await append(propose(leader), leader, other)
    await leader.restart(version(10, more=BONUS.format(1)))
    await append(propose(leader), leader, other)
    await other.restart(version(10, more=BONUS.format(2)))
    joiner = await join(version(10, more=BONUS.format(3)), leader)
    for node in (leader, other, joiner):
        assert (await read(node), await read(node, "extra")) == (8, 1)


@pytest.mark.anyio
async def test_an_upgraded_cluster_records_its_state_without_undoing_a_command(caplog):
    node = await Replica.open(version(10), level=7)
    await append(unchanged := propose(node), node)
    assert not decode_entry(unchanged).offer
    node.level = 8
    early = propose(node)  # by a leader that has yet to apply the next two entries
    raised = Configuration.of({"n1": "n1:1"}, level=8, machine="Shop")
    for payload in (unchanged, raised, early):
        await append(payload, node)
    assert await read(node) == 7
    await append(propose(node, None), node)
    assert not caplog.text
    assert await read(await join(version(20), node)) == await read(node) == 7
    assert "the state differed from the leader's" in caplog.text


@pytest.mark.anyio
async def test_a_node_that_agrees_with_the_offer_keeps_its_shared_objects():
    alias = "    @command\n    def link(self): self.undeclared = self.stock"
    node = await Replica.open(version(10, "a container", alias), level=7)
    await node.call("link")
    node.level = 8
    await append(Configuration.of({"n1": "n1:1"}, level=8, machine="Shop"), node)
    await append(propose(node), node)
    assert not node.machine.initial.missing
    assert node.state["undeclared"] is node.state["stock"]


@pytest.mark.anyio
async def test_a_value_that_is_too_large_for_the_log_is_compared(monkeypatch):
    monkeypatch.setattr(initial, "BYTES_MAX", 5)
    node = await Replica.open(version(10, "a container"))
    await append(propose(node), node)
    assert await read(await join(version(10, "a container", BONUS.format(1)), node)) == 9
    with pytest.raises(MachineMismatch, match="the initial value of the attribute stock differs"):
        await join(version(20, "a container"), node)


def test_no_delay_or_restart_lets_an_offer_undo_a_command(request):
    kinds = [version(10), version(10, more=BONUS.format(1)), version(10, more=BONUS.format(2))]

    async def check(random):
        nodes, pending, sold = [await Replica.open(kinds[0]) for _ in range(2)], [], 0
        for _ in range(12):
            node = random.choice(nodes)
            match random.choice(["propose", "propose", "apply", "apply", "lose", "restart"]):
                case "propose":
                    name = random.choice(["sell", None])
                    pending.append((name, propose(node, name)))
                case "apply" if pending:
                    name, payload = pending.pop(0)
                    sold += name is not None
                    await append(payload, *nodes)
                case "lose":
                    del pending[:1]
                case "restart" if node.kind is not kinds[0] or not node.machine.initial.missing:
                    await random.choice([node.start, node.restart])(
                        random.choice(kinds[max(1, kinds.index(node.kind)) :])
                    )
        for node in nodes:
            await node.restart(kinds[2])
        await append(propose(nodes[0], None), *nodes)
        nodes.append(await join(kinds[1], nodes[0]))
        assert [await read(node) for node in nodes] == [10 - sold] * 3
        assert len({await node.machine.digest() for node in nodes}) == 1

    for_many_seeds(check, 15, request.node.nodeid)


class Salted:
    def __init__(self):
        self.salt = uuid.uuid4().hex

    @command
    def sign(self) -> str:
        return self.salt

    @query
    def read(self) -> str:
        return self.salt


@pytest.mark.long
@pytest.mark.anyio
@pytest.mark.parametrize("first", [Salted.sign, Salted.read])
async def test_a_random_initial_value_is_the_same_on_all_nodes(first):
    async with MemoryCluster.of_machines(Salted) as cluster:
        leader = await cluster.leader()
        follower = next(node for node in cluster.nodes if node is not leader)
        salt = await follower.call(first)
        written = leader.server.log.last_index
        assert [await node.call(Salted.read) for node in cluster.nodes] == [salt] * 3
        assert leader.server.log.last_index <= written + 1  # which records the identities


@pytest.mark.long
def test_check_machine_accepts_it():
    check_machine(Salted, examples=3)
