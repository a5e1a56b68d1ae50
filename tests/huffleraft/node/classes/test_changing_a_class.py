"""Every case of docs/embed/changing-a-class.md, and the changes that it does not allow."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from huffleraft import Table, command, query
from huffleraft.core import Snapshot
from huffleraft.errors import ConfigurationInvalid, MachineMismatch, StateNotSaved
from huffleraft.node.classes.messages import Returned
from tests.huffleraft.node.classes.replica import Replica, call
from tests.huffleraft.node.kv.memory_rows import Copied

pytestmark = pytest.mark.anyio

FIRST = """
@dataclass
class Order:
    what: str
    size: int = 1

class Shop:
    orders: list[Order] = []
    hits: int = 0

    @command
    def sell(self, what: str) -> int:
        self.hits += 1
        self.orders.append(Order(what))
        return len(self.orders)

    @command
    def take(self, order: Order) -> str:
        return order.what

    @query
    def sold(self) -> list[str]:
        return [one.what for one in self.orders]
"""
WITH_TABLES = """
@dataclass
class Order:
    what: str
    size: int = 1

class Shop:
    orders: Table[Order]

    @command
    def sell(self, what: str) -> Order:
        self.orders[what] = Order(what)
        return self.orders[what]

    @command
    def take(self, order: Order) -> str:
        return order.what

    @query
    def sold(self) -> list[str]:
        return [one.what for one in self.orders.values()]
"""
SAVING_ITSELF = """
class Shop:
    def __init__(self):
        self.orders = []

    def save(self):
        return ",".join(self.orders).encode()

    def load(self, saved):
        self.orders = [one for one in saved.decode().split(",") if one]

    @command
    def sell(self, what: str) -> None:
        self.orders.append(what)

    @command
    def take(self, order: dict[str, str]) -> None: ...

    @query
    def sold(self) -> list[str]:
        return self.orders
"""
HEADER = "from dataclasses import dataclass\nimport msgspec\n"
CLASS, SIZE, HITS = "class Shop:", "    size: int = 1", "    hits: int = 0"
SELL, SOLD = "def sell(self, what: str", "    @query\n    def sold"
UNSET_FIELD = (SIZE, f"{SIZE}\n    note: str | msgspec.UnsetType = msgspec.UNSET")
NEW_ARGUMENT = (SELL, f"{SELL}, paid: bool = False")
NEW_COMMAND = (SOLD, f"    @command\n    def reset(self) -> None: ...\n{SOLD}")
NEW_ATTRIBUTE = (HITS, f"{HITS}\n    refunds: list[str] = []")
NEW_TABLE = (CLASS, f"{CLASS}\n    refunds: Table[int]")
NO_HITS = [(HITS, ""), ("self.hits += 1", "")]
RENAMED = ("orders", "sales")


def declaring(line: str) -> tuple[str, str]:
    return CLASS, f"{CLASS}\n    {line}"


def version(source: str, *edits: tuple[str, str]) -> type:
    """The class Shop of *source*, with each text replaced."""
    for old, new in edits:
        assert old in source
        source = source.replace(old, new)
    scope: dict[str, Any] = {"Table": Table, "command": command, "query": query}
    exec(compile(HEADER + source, "shop.py", "exec", dont_inherit=True), scope)
    return scope["Shop"]


async def sold(replica: Replica) -> list[str]:
    result = await replica.call("sold")
    assert isinstance(result, Returned), result
    return msgspec.msgpack.decode(result.value)


ALLOWED = {
    "add a command": (FIRST, NEW_COMMAND),
    "add an argument": (FIRST, NEW_ARGUMENT),
    "add an attribute": (FIRST, NEW_ATTRIBUTE),
    "add a table": (WITH_TABLES, NEW_TABLE),
    "add a field in an attribute": (
        FIRST.replace("order: Order", "order: dict[str, str]").replace("order.what", "''"),
        (SIZE, f"{SIZE}\n    note: str = ''"),
    ),
    "add a field in a table, an argument and a result": (WITH_TABLES, UNSET_FIELD),
    "rename an attribute": (FIRST, RENAMED, declaring("__stored_as__ = {'sales': 'orders'}")),
    "rename a table": (WITH_TABLES, RENAMED, declaring("__stored_as__ = {'sales': 'orders'}")),
    "rename a command": (
        FIRST,
        (
            SELL,
            f"{SELL}) -> int: return self.vend(what)\n    @command\n    def vend(self, what: str",
        ),
    ),
    "rename an argument": (FIRST, ("order: Order", "it: Order"), ("order.what", "it.what")),
    "rename a dataclass": (FIRST, ("Order", "Purchase")),
    "rename a field": (
        WITH_TABLES,
        ("@dataclass\nclass Order:", "class Order(msgspec.Struct):"),
        (SIZE, "    amount: int = msgspec.field(name='size', default=1)"),
    ),
    "remove an attribute": (FIRST, *NO_HITS, declaring("__removed__ = {'hits'}")),
    "remove a table": (
        WITH_TABLES.replace(*NEW_TABLE),
        ("refunds: Table[int]", "__removed__ = {'refunds'}"),
    ),
    "remove a field in an attribute": (
        FIRST,
        (SIZE, ""),
        declaring("__removed__ = {'Order.size'}"),
    ),
    "remove a query": (
        FIRST + "    @query\n    def spare(self): ...",
        ("@query\n    def spare", "def spare"),
    ),
    "widen a type": (FIRST, ("hits: int", "hits: int | None")),
    "allow floats too": (FIRST, ("hits: int", "hits: int | float")),
    "save in a new format": (
        SAVING_ITSELF,
        ('",".join', '";".join'),
        ('.split(",")', '.replace(";", ",").split(",")'),
    ),
}


@pytest.mark.long
@pytest.mark.parametrize("case", ALLOWED)
async def test_a_change_is_rolled_out_node_by_node(case: str) -> None:
    source, *edits = ALLOWED[case]
    old, new = version(source), version(source, *edits)
    nodes = [await Replica.open(old) for _ in range(3)]
    joiner = await Replica.open(new)  # which replays the whole log
    expected: list[str] = []

    async def sell_through_each_node() -> None:
        for proposer in nodes:
            expected.append(f"item {len(expected):02}")
            for proposed in (
                call(proposer.kind, "take", {"what": "tea"}),
                call(proposer.kind, "sell", expected[-1], sequence=len(expected)),
            ):
                results = [await node.apply(proposed) for node in (*nodes, joiner)]
                assert isinstance(results[0], Returned)
                assert results == [results[0]] * 4

    for number, node in enumerate(nodes):
        await sell_through_each_node()
        await (node.start(new) if number == 1 else node.restart(new))  # one of them crashes
        if source is not SAVING_ITSELF:
            for other in nodes:
                ours, theirs = node.machine.state_parts(), other.machine.state_parts()
                assert all(ours[name] == theirs[name] for name in ours.keys() & theirs.keys())

    for node in nodes:
        assert await sold(node) == expected
        assert await node.machine.digest() == await joiner.machine.digest()


@pytest.mark.parametrize("source, added", [(FIRST, NEW_ATTRIBUTE), (WITH_TABLES, NEW_TABLE)])
async def test_going_back_needs_the_addition_listed_as_removed(source: str, added: Any) -> None:
    refund = "self.refunds['tea'] = 1" if added is NEW_TABLE else "self.refunds.append('tea')"
    replica = await Replica.open(version(source, added, ("return order.what", refund)))
    await replica.call("sell", "tea")
    await replica.call("take", {"what": "tea"})
    with pytest.raises(MachineMismatch, match="has refunds"):
        await replica.restart(version(source))
    await replica.start(version(source, declaring("__removed__ = {'refunds'}")))
    assert await sold(replica) == ["tea"]


REFUSED = {
    "has orders, which this version of Shop does not declare": [
        (FIRST, RENAMED),
        (FIRST, RENAMED, declaring("orders = property(lambda self: self.sales)")),
        (WITH_TABLES, RENAMED),
    ],
    "has hits": [(FIRST, *NO_HITS)],
    "has Order.size": [(FIRST, ("size", "amount")), (WITH_TABLES, (SIZE, ""))],
    "cannot load the attribute orders.*missing required field `price`": [
        (FIRST, (SIZE, f"    price: int\n{SIZE}"))
    ],
    "cannot load the table orders.*missing required field `price`": [
        (WITH_TABLES, (SIZE, f"    price: int\n{SIZE}"))
    ],
    "cannot load the attribute hits": [(FIRST, ("hits: int = 0", "hits: str = ''"))],
    "a stored int would become a float": [
        (FIRST, ("hits: int", "hits: float")),
        (FIRST, ("size: int", "size: float")),
    ],
    r"not in tables \(hits, orders\)": [(FIRST, (FIRST, WITH_TABLES))],
    "the stored state has .*orders, which": [(WITH_TABLES, (WITH_TABLES, FIRST))],
    "cannot load its saved state: JSONDecodeError": [
        (SAVING_ITSELF, ("saved.decode()", "__import__('json').loads(saved)"))
    ],
}


@pytest.mark.parametrize(
    "why, number", [(it, n) for it in REFUSED for n in range(len(REFUSED[it]))]
)
async def test_a_class_that_does_not_fit_is_refused_and_loses_nothing(
    why: str, number: int
) -> None:
    source, *edits = REFUSED[why][number]
    replica = await Replica.open(version(source))
    await replica.call("sell", "tea")
    with pytest.raises(MachineMismatch, match=why) as refused:
        await replica.restart(version(source, *edits))
    assert refused.value.exit_code == 23
    await replica.start(version(source))
    assert await sold(replica) == ["tea"]


@pytest.mark.parametrize("source", [FIRST, WITH_TABLES])
async def test_below_level_5_a_rename_causes_a_warning_and_keeps_the_data(
    source: str, caplog: pytest.LogCaptureFixture
) -> None:
    replica = await Replica.open(version(source), level=4)
    await replica.call("sell", "tea")
    await replica.restart(version(source, RENAMED))
    assert "has orders, which this version of Shop does not declare" in caplog.text
    await replica.call("sell", "milk")
    stored_as = "__stored_as__ = {'sales': 'orders'}; __removed__ = {'sales'}"
    await replica.restart(version(source, RENAMED, declaring(stored_as)))
    assert await sold(replica) == ["tea"]


@pytest.mark.parametrize(
    "edit, level, arguments, why",
    [
        (NEW_COMMAND, 5, ("reset",), "has no command 'reset'"),
        (NEW_ARGUMENT, 5, ("sell", "tea", True), "Shop with 'sell'"),
        (NEW_ARGUMENT, 4, ("sell", "tea"), "Shop with 'sell'"),
        (UNSET_FIELD, 5, ("take", {"what": "tea", "note": "hot"}), "no field Order.note"),
    ],
)
async def test_an_old_node_stops_at_what_is_new_and_goes_on_with_the_new_class(
    edit: tuple[str, str], level: int, arguments: tuple[Any, ...], why: str
) -> None:
    new = version(FIRST, edit)
    replica = await Replica.open(version(FIRST), level)
    with pytest.raises(MachineMismatch, match=why):
        await replica.apply(call(new, *arguments, level=level))
    await replica.start(new)
    assert replica.machine.last_applied == 3


async def test_an_old_node_that_cannot_load_a_snapshot_writes_nothing_over_it() -> None:
    new = version(FIRST, NEW_ATTRIBUTE)
    leader, lagging = await Replica.open(new), await Replica.open(version(FIRST))
    await leader.call("sell", "tea")
    await leader.machine.flush()
    lagging.rows.staged = Copied(leader.rows.rows, leader.rows.session_rows)
    with pytest.raises(MachineMismatch, match="has refunds"):
        await lagging.machine.restore(Snapshot(3, 1, leader.members))
    with pytest.raises(StateNotSaved):
        await lagging.machine.flush()
    await lagging.start(new)
    assert await sold(lagging) == ["tea"]


@pytest.mark.parametrize(
    "line",
    [
        "__stored_as__ = ['orders']",
        "__stored_as__ = {'former': 'orders'}",
        "__stored_as__ = {'orders': 'a/b'}",
        "__removed__ = 'spare'",
        "__removed__ = {'orders'}",
    ],
)
@pytest.mark.parametrize("source", [FIRST, WITH_TABLES])
async def test_a_wrong_declaration_is_refused(source: str, line: str) -> None:
    with pytest.raises(ConfigurationInvalid, match=line.split(maxsplit=1)[0]):
        await Replica.open(version(source, declaring(line)))


async def test_an_attribute_that_only_a_command_assigns_is_compared() -> None:
    kind = version(FIRST, ("self.hits += 1", "self.mine = id(self)"))
    one, other = await Replica.open(kind), await Replica.open(kind)
    for replica in (one, other):
        await replica.call("sell", "tea")
    assert one.machine.state_parts() != other.machine.state_parts()


@pytest.mark.parametrize("hours", [0, 1])
async def test_at_version_8_the_name_of_a_time_zone_is_not_dropped(hours: int) -> None:
    zone = f"dt.timezone(dt.timedelta(hours={hours}), 'HERE')"
    kind = version(
        "import datetime as dt\n" + FIRST,
        (HITS, "    last: dt.datetime | None = None"),
        ("self.hits += 1", f"self.last = dt.datetime(2024, 1, 1, tzinfo={zone})"),
    )
    replica = await Replica.open(kind, level=8)
    await replica.call("sell", "tea")
    with pytest.raises(StateNotSaved, match="in the attribute last"):
        await replica.machine.flush()
