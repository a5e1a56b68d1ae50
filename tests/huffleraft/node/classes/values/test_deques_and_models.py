"""Deques and pydantic's models are arguments, results, attributes and rows."""

import random
import subprocess
import sys
from collections import deque
from dataclasses import dataclass
from datetime import UTC, datetime
from decimal import Decimal
from pathlib import Path
from threading import Lock
from typing import Any
from uuid import UUID, uuid4

import msgspec
import pytest
from pydantic import BaseModel, ConfigDict, Field, HttpUrl, PrivateAttr, RootModel, SecretStr

from huffleraft import MemoryDisk, RaftMachine, Table, command, query
from huffleraft.client import SyncClient
from huffleraft.errors import ConfigurationInvalid, MachineMismatch, MethodRaised, StateNotSaved
from huffleraft.testing import check_machine
from tests.huffleraft.node.classes.mistakes import module_of
from tests.huffleraft.node.classes.replica import Replica


class Line(BaseModel):
    model_config = ConfigDict(strict=True, extra="allow")
    price: Decimal
    tags: set[str] = set()


class Order(BaseModel):
    id: UUID = Field(default_factory=uuid4)
    note: str = Field("", alias="Note")
    lines: list[Line] = Field(default_factory=list)
    placed: datetime | None = None
    site: HttpUrl | None = None
    file: Path | None = None
    data: bytes = b""
    marks: RootModel[list[int]] | None = None


ORDER = Order(
    Note="hurry",
    lines=[Line(price=Decimal("1.50"), tags={"x", "yy", "z"}, colour="red")],
    placed=datetime(2020, 1, 2, tzinfo=UTC),
    site="https://example.com/a",
    file=Path("a/b"),
    data=b"bytes",
    marks=[1, 2],
)


@dataclass
class Window:
    hits: deque[float]


class Shop:
    orders: dict[UUID, Order] = {}  # noqa: RUF012
    recent: deque[Order] = deque(maxlen=2)  # noqa: RUF012
    archive: Table[Order]
    windows: Table[Window]

    @command
    def place(self, order: Order) -> Order:
        self.orders[order.id] = self.archive["last"] = order
        self.recent.append(order)
        return order

    @command
    def patch(self, order: Order) -> list[str]:
        return sorted(order.model_fields_set)

    @command
    def hit(self, times: deque[float]) -> deque[float]:
        hits = self.windows.setdefault("a", Window(deque(maxlen=3))).hits
        hits.extend(times)
        return hits

    @query
    def read(self) -> tuple[list[Order], deque[Order], Order | None, bool]:
        orders = list(self.orders.values())
        is_shared = all(self.orders[one.id] is one for one in self.recent)
        return orders, self.recent, self.archive.get("last"), is_shared


@pytest.mark.parametrize("over_http", [False, True])
def test_they_arrive_and_survive_a_restart(over_http, tmp_path):
    orders = [Order(), Order(), ORDER]
    for number, order in enumerate(orders, 1):
        with (
            RaftMachine.open(Shop, tmp_path, listen="127.0.0.1:0", create=True) as node,
            SyncClient([node.address]) as client,
        ):
            caller = client if over_http else node
            assert caller.call(Shop.place, order) == order
            placed = orders[:number]
            assert caller.call(Shop.read) == (placed, deque(placed[-2:]), order, True)
            assert caller.call(Shop.hit, deque([1.0, 2.0])) == deque(([1.0, 2.0] * number)[-3:])
            # The id came from a factory, which would give another on the leader.
            assert caller.call(Shop.patch, Order(Note="only")) == ["id", "note"]


class Cached(BaseModel):
    _hits: int = PrivateAttr(0)
    secret: SecretStr | None = None


class Lossy:
    cached: Cached = Cached()

    @command
    def count(self) -> None:
        self.cached._hits += 1

    @command
    def hide(self) -> None:
        self.cached.secret = SecretStr("password")


@pytest.mark.parametrize("name, why", [("count", "_hits is not a field"), ("hide", "clear text")])
def test_a_call_fails_if_a_model_would_lose_or_reveal_something(name, why):
    with (
        RaftMachine.open(Lossy, MemoryDisk()) as node,
        pytest.raises(MethodRaised, match=f"StateNotSaved: the call changed nothing.*{why}"),
    ):
        node.call(name)


@pytest.mark.parametrize("hint", [dict[str, type(Lock())], Table[Path], deque[Path] | None])
def test_an_annotation_that_cannot_be_saved_is_refused_at_the_start(hint):
    kind = type("Shop", (), {"__annotations__": {"held": hint}, "idle": command(lambda _: 0)})
    disk = MemoryDisk()
    with (
        pytest.raises(ConfigurationInvalid, match=r"Shop\.held cannot be saved"),
        RaftMachine.open(kind, disk),
    ):
        pass
    assert disk.identity is None


VERSION = """
from pydantic import BaseModel
class Inner(BaseModel): FIELDS
class Outer(BaseModel): inner: list[Inner]
@dataclass
class Plain: FIELDS
@dataclass
class Tree: branches: 'deque[Tree]' = field(default_factory=deque); leaf: Plain | None = None
class Shop:
    held: HINT | None = None
    @command
    def fill(self): self.held = VALUE
"""


@pytest.mark.anyio
@pytest.mark.parametrize(
    "hint, value",
    [
        ("Outer", "Outer(inner=[Inner()])"),
        ("deque[Plain]", "deque([Plain()])"),
        ("deque[Plain]", "deque([Plain()], 5)"),
        ("tuple[deque[int], deque[Tree]]", "deque(), deque([Tree(deque([Tree(leaf=Plain())]))])"),
        ("OrderedDict[str, Plain]", "OrderedDict(a=Plain())"),
    ],
)
async def test_an_old_version_does_not_drop_a_new_field(hint, value):
    source = VERSION.replace("HINT", hint).replace("VALUE", value)
    old, new = (module_of(source.replace("FIELDS", it)).Shop for it in ("a: int = 0", "b: int = 0"))
    node = await Replica.open(new)
    await node.call("fill")
    with pytest.raises(MachineMismatch, match=r"has (Inner|Plain)\.b"):
        await node.restart(old)


OLD = """
class Shop:
    STATE
    @command
    def act(self): BODY
"""


@pytest.mark.anyio
async def test_below_version_9_they_are_refused_as_before():
    def shop(state, body):
        return module_of(OLD.replace("STATE", state).replace("BODY", body)).Shop

    for state, body in [
        ("rows: Table[Any]", "self.rows['a'] = deque()"),
        ("rows: Table[deque[int]]", "self.rows['a'] = [1]"),
        ("total: int = 0", "return deque()"),
    ]:
        node = await Replica.open(shop(state, body), level=8)
        assert (await node.call("act")).error == "TypeError", body
    node = await Replica.open(shop("held: deque[int] | None = None", "self.held = deque()"), 8)
    await node.call("act")
    with pytest.raises(StateNotSaved, match="needs cluster version 9"):
        await node.machine.flush()


class Person(BaseModel):
    name: str
    age: int = Field(gt=0, lt=150)
    code: str = Field(pattern=r"^[A-Z]{3}-\d+$")
    extra: dict[str, Any] = {}


class People:
    people: list[Person] = []  # noqa: RUF012

    @command
    def add(self, people: deque[Person], notes: dict[str, Any]) -> float:
        self.people += people
        return random.random()


@pytest.mark.long
def test_check_machine_accepts_them():
    check_machine(People, examples=10)


@pytest.mark.long
def test_a_class_without_a_model_does_not_import_pydantic():
    program = (
        "import sys; from huffleraft import MemoryDisk, RaftMachine\n"
        "from tests.huffleraft.node.classes.classes import Counter\n"
        "with RaftMachine.open(Counter, MemoryDisk()) as node: node.call('add', 1)\n"
        "assert 'pydantic' not in sys.modules"
    )
    subprocess.run([sys.executable, "-c", program], check=True)


EXACT = """
from zoneinfo import ZoneInfo
from pydantic import BaseModel, ConfigDict
class Charge(BaseModel): cents: int
class Refund(BaseModel): cents: int
class Event(BaseModel):
    model_config = ConfigDict(extra="allow")
    what: Charge | Refund | None = None

class Shop:
    rows: Table[HINT]
    held: HINT | None = None
    @command
    def to_table(self): self.rows["a"] = VALUE
    @command
    def to_attribute(self): self.held = VALUE
    @query
    def read(self): return repr(self.rows.get("a")), repr(self.held), repr(VALUE)
"""


@pytest.mark.anyio
@pytest.mark.parametrize(
    "hint, value, is_kept",
    [
        ("defaultdict[str, int]", "defaultdict(int, a=1)", True),
        ("dict[str, Any]", "{'a': {1}, 'b': uuid.UUID(int=1), 'c': (0.5,)}", True),
        ("datetime", "datetime.fromisoformat('2020-01-01T23:00-05:00')", True),
        ("datetime", "datetime(2020, 11, 1, 1, fold=1, tzinfo=ZoneInfo('America/Denver'))", True),
        (
            "datetime",
            "datetime(2020, 1, 1, tzinfo=dt.timezone(dt.timedelta(0), 'GMT'))",
            True,
        ),
        ("Event", "Event(what=Refund(cents=5))", False),
        ("Event", "Event(id=uuid.UUID(int=1))", False),
    ],
)
async def test_a_value_comes_back_as_it_was_stored_or_is_refused(hint, value, is_kept):
    kind = module_of(EXACT.replace("HINT", hint).replace("VALUE", value)).Shop
    node = await Replica.open(kind, on_leader=True)
    errors = [getattr(await node.call(it), "error", None) for it in ("to_table", "to_attribute")]
    await node.restart()
    row, attribute, expected = msgspec.msgpack.decode((await node.call("read")).value)
    if is_kept:
        assert (row, attribute) == (expected, expected)
    else:
        assert (errors, row, attribute) == (["TypeError", "StateNotSaved"], "None", "None")


@pytest.mark.anyio
async def test_a_field_of_a_model_can_be_renamed():
    source = VERSION.replace("HINT", "Outer").replace("VALUE", "Outer(inner=[Inner(a=7)])")
    node = await Replica.open(module_of(source.replace("FIELDS", "a: int = 0")).Shop)
    await node.call("fill")
    renamed = source.replace("FIELDS", "b: int = Field(validation_alias='a')", 1)
    renamed = renamed.replace("FIELDS", "pass").replace("import BaseModel", "import *")
    await node.restart(module_of(renamed + "    __removed__ = {'Inner.a'}").Shop)
    assert node.state["held"].inner[0].b == 7


STORED_ROW = (
    "9293d6719202910181a563656e747305d6ff5e0b627081a57061727473810081a56974656d7382a87265706c6163"
    "65649193a86461746574696d659102c41b91b9323032302d30312d30315430303a30303a30302b30393a3030a57a"
    "6f6e6573810292aa417369612f546f6b796fc0"
)
"""A row of cluster version 9 with a bounded deque, a model and a repair. It must stay readable."""


@pytest.mark.anyio
async def test_a_stored_row_keeps_its_meaning():
    hint = "tuple[deque[int], Charge, datetime]"
    value = "(deque([1], 2), Charge(cents=5), datetime(2020, 1, 1, tzinfo=ZoneInfo('Asia/Tokyo')))"
    node = await Replica.open(
        module_of(EXACT.replace("HINT", hint).replace("VALUE", value)).Shop, on_leader=True
    )
    await node.call("to_table")
    await node.restart()
    assert node.rows.rows["table/rows/a"][:2] == (bytes.fromhex(STORED_ROW), 3)
    row, _, expected = msgspec.msgpack.decode((await node.call("read")).value)
    assert row == expected
