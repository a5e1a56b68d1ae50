"""An argument or a result arrives equal to what was sent, or the call says why not."""

from itertools import product

import pytest

from huffleraft import MemoryDisk, RaftMachine, SyncClient
from huffleraft.client import OperationFailed
from huffleraft.errors import BadRequest, ConfigurationInvalid, MethodRaised
from huffleraft.node.classes.definition import Definition
from huffleraft.node.classes.messages import Returned
from huffleraft.testing import NotConforming, check_machine
from tests.huffleraft.node.classes.mistakes import module_of
from tests.huffleraft.node.classes.replica import Replica, call

TYPES = """
import pydantic
from decimal import Decimal
from collections.abc import Collection
from pydantic.alias_generators import to_camel
from typing import Generic, TypeVar
from zoneinfo import ZoneInfo

@dataclass
class Point:
    x: int

@dataclass
class Deep(Point):
    z: int

@dataclass
class Page(Generic[(T := TypeVar('T'))]):
    items: list[T]

@dataclass
class Doubling:
    n: int
    def __post_init__(self):
        self.n *= 2

class Payment(pydantic.BaseModel):
    cents: int
    reference: str = pydantic.Field("", exclude=True)

    @pydantic.field_serializer("cents")
    def as_euros(self, cents):
        return cents // 100

class Upload(pydantic.BaseModel):
    content: pydantic.Base64Bytes

class Either(pydantic.BaseModel):
    id: uuid.UUID | str

class Noted(pydantic.BaseModel):
    _note: str = ""

def noted():
    (one := Noted())._note = "x"
    return one

class Numbered(pydantic.BaseModel):
    number: int = pydantic.Field(default_factory=itertools.count().__next__)

class LikeSql(pydantic.BaseModel):
    name: str

    @classmethod
    def model_validate(cls, obj, *, strict=None, update=None):
        return super().model_validate(obj, strict=strict)

class Shallow(Point):
    pass

class Camel(pydantic.BaseModel, alias_generator=to_camel):
    user_id: Any

@pydantic.dataclasses.dataclass
class Parcel:
    extras: list[str] = pydantic.Field(default_factory=list)

TWICE = datetime(2020, 10, 25, 2, 30, fold=1, tzinfo=ZoneInfo("Europe/Berlin"))
"""
METHODS = """
    @MARK
    def take_N(self, value: HINT) -> bool:
        return value == (ARRIVES)

    @MARK
    def give_N(self) -> HINT:
        return VALUE
"""
# The annotation, the value, and what arrives.
KEPT = [
    ("Point", "Point(1)", "Point(1)"),
    ("Point", "{'x': 1}", "Point(1)"),
    ("list[float]", "(1, 2)", "[1.0, 2.0]"),
    ("Any", "{'k': (1, None)}", "{'k': [1, None]}"),
    ("list[int]", "{3}", "[3]"),
    ("set[float]", "{3, 2.5}", "{3.0, 2.5}"),
    ("uuid.UUID", "str(uuid.UUID(int=1))", "uuid.UUID(int=1)"),
    ("datetime", "TWICE", "TWICE.astimezone(UTC)"),
    ("frozenset[tuple[int, bytes]]", "frozenset({(1, b'a')})", "frozenset({(1, b'a')})"),
    ("Page[int]", "Page[int]([1])", "Page([1])"),
    ("set[float]", "[3, 3, 2.5, 300]", "{3.0, 2.5, 300.0}"),
    ("Camel", "{'userId': 7}", "Camel(userId=7)"),
    ("Parcel", "{}", "Parcel()"),
    ("Any", "Counter('a')", "{'a': 1}"),
    ("Either", "Either(id='x')", "Either(id='x')"),
    ("LikeSql", "LikeSql(name='a')", "LikeSql(name='a')"),
]
CHANGED = [
    ("Any", "Point(1)"),
    ("Any", "{1}"),
    ("dict[str, Any]", "{'k': Decimal(1)}"),
    ("float", "2**60 + 1"),
    ("Point", "Deep(1, 2)"),
    ("Point", "Shallow(1)"),
    ("Point", "{'x': 1, 'z': 2}"),
    ("Point | Any", "Point(1)"),
    ("Collection[int]", "{1}"),
    ("Camel", "{'userId': [Point(1)]}"),
    ("list[Doubling]", "[Doubling(1)]"),
    ("Upload", "Upload(content=b'ZGF0YQ==')"),
    ("Either", "Either(id=uuid.UUID(int=1))"),
    ("Noted", "noted()"),
    ("dt.time", "dt.time(9, tzinfo=TWICE.tzinfo)"),
]
CHANGED_BY_JSON = [
    ("Payment", "Payment(cents=1200)"),
    ("list[Payment]", "[Payment(cents=0, reference='r')]"),
    ("Any", "b'data'"),
    ("Any", "{1: 2}"),
    ("deque[int]", "deque([1], 2)"),
]
CASES = [*KEPT, *((hint, value, value) for hint, value in CHANGED + CHANGED_BY_JSON)]


def shop(cases, members="total: int = 0", mark="command"):
    source = f"{TYPES}\nclass Shop:\n    {members}\n    @command\n    def act(self): pass\n"
    for number, (hint, value, arrives) in enumerate(cases):
        text = METHODS.replace("_N", f"_{number}").replace("HINT", hint).replace("MARK", mark)
        source += text.replace("VALUE", value).replace("ARRIVES", arrives)
    return module_of(source)


@pytest.fixture(scope="module", params=["command", "query"])
def served(request):
    module = shop(CASES, mark=request.param)
    with (
        RaftMachine.open(module.Shop, MemoryDisk(), listen="127.0.0.1:0", create=True) as node,
        SyncClient(node.address) as client,
    ):
        yield module, node, client


@pytest.mark.parametrize("number", range(len(CASES)), ids=[one[1] for one in CASES])
def test_a_value_arrives_equal_or_is_refused(served, number):
    module, node, client = served
    take, give = (getattr(module.Shop, f"{name}_{number}") for name in ("take", "give"))
    value, arrives = (eval(text, vars(module)) for text in CASES[number][1:])
    case = CASES[number][:2]
    for caller in (node, client):
        if case in CHANGED or (case in CHANGED_BY_JSON and caller is client):
            with pytest.raises((BadRequest, OperationFailed), match=r"would arrive|lost"):
                caller.call(take, value)
        else:
            assert caller.call(take, value)
        if case in CHANGED:
            with pytest.raises(MethodRaised, match="ValueChanged"):
                caller.call(give)
        else:
            assert caller.call(give) == arrives


def test_a_client_that_has_only_the_name_checks_a_model_too(served):
    module, _, client = served
    with pytest.raises(BadRequest, match=r"Payment\.cents would arrive with another value"):
        client.call(f"take_{len(KEPT + CHANGED)}", module.Payment(cents=1250))


@pytest.mark.parametrize(
    "there, hint, value, field",
    [("Point", "Deep", "Deep(1, 2)", "Point.z"), ("Parcel", "Point", "Point(1)", "Parcel.x")],
)
def test_a_node_refuses_a_field_that_only_the_clients_version_has(
    served, there, hint, value, field
):
    later, number = shop([(hint, "None", "None")] * len(KEPT)), [it[0] for it in KEPT].index(there)
    with pytest.raises(OperationFailed, match=f"there is no field {field}"):
        served[2].call(getattr(later.Shop, f"take_{number}"), eval(value, vars(later)))


def test_a_default_that_could_differ_on_a_node_is_sent():
    module = shop([("Numbered", "None", "None")])
    method = Definition(module.Shop).methods["take_0"]
    sent = module.Numbered()
    assert method.unpack(method.pack((sent,))) == {"value": sent}


def test_check_machine_finds_a_result_that_would_change():
    with pytest.raises(NotConforming, match="every result of give_0 must arrive"):
        check_machine(shop([("Any", "Point(1)", "None")], mark="query").Shop, examples=1)


def test_a_pydantic_that_is_too_old_is_refused_at_the_start(monkeypatch):
    kind = shop([("Either", "None", "None")]).Shop
    monkeypatch.setattr("pydantic.VERSION", "2.10.6")
    with pytest.raises(ConfigurationInvalid, match=r"needs pydantic 2\.11 or later, but 2\.10\.6"):
        Definition(kind)


@pytest.mark.long
def test_check_machine_generates_a_model_like_sqlmodels():
    check_machine(shop([("LikeSql", "LikeSql(name='')", "None")], mark="query").Shop, examples=1)


def test_a_model_that_a_replayed_call_could_not_decode_is_refused_at_the_start():
    kind = shop([], "__runs_on__ = 'every-node'; rows: Table[LikeSql]").Shop
    with pytest.raises(ConfigurationInvalid, match="LikeSql has its own model_validate"):
        Definition(kind)


@pytest.mark.parametrize(
    "parameter",
    ["ttl: int = None", "ttl=(MISSING := object())", "ttl=Decimal(1)", "ttl={1}"],
)
def test_a_default_that_cannot_be_sent_is_left_out_or_named(parameter):
    method = f"@command\n    def get(self, {parameter}, more={{'a': 1}}): return repr((ttl, more))"
    kind = shop([], method).Shop
    expected = kind().get()
    with (
        RaftMachine.open(kind, MemoryDisk(), listen="127.0.0.1:0", create=True) as node,
        SyncClient(node.address) as client,
    ):
        for caller, called in product((node, client), (kind.get, "get")):
            assert caller.call(called) == expected
            with pytest.raises((BadRequest, OperationFailed), match="the default of ttl"):
                caller.call(called, more=2)
    replayed = Definition(shop([], f"__runs_on__ = 'every-node'\n    {method}").Shop)
    with pytest.raises(BadRequest, match="the default of ttl"):
        replayed.methods["get"].in_order((), {})


@pytest.mark.anyio
async def test_a_result_that_cannot_be_sent_takes_back_only_its_own_call():
    kind = shop(
        [],
        "jobs: list = [{'id': 1}, {'id': uuid.UUID(int=1)}]\n"
        "    @command\n    def take(self): return self.jobs.pop(0)",
    ).Shop
    replica = await Replica.open(kind, on_leader=True)
    first, second = await replica.lead([call(kind, "take")] * 2)
    assert (type(first), len(replica.state["jobs"])) == (Returned, 1)
    assert second.message.startswith("the call changed nothing: the UUID in result['id'] would")
