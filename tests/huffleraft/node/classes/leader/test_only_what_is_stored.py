"""A command behaves as if its object had just been loaded, and leaves nothing that is lost."""

import logging
from types import SimpleNamespace

import msgspec
import pytest

from huffleraft.errors import ConfigurationInvalid
from huffleraft.node.classes.definition import Definition
from huffleraft.node.classes.leader import costs, runner
from huffleraft.node.classes.messages import Returned
from huffleraft.node.classes.values.row_format import RowFormat
from huffleraft.testing import NotConforming, check_machine
from tests.huffleraft.node.classes.mistakes import module_of
from tests.huffleraft.node.classes.replica import Replica, call

pytestmark = pytest.mark.anyio

SHOP = """
import abc, enum, pydantic, re, threading

class Color(enum.Enum):
    RED = 1

@dataclass(frozen=True)
class Frozen:
    inner: Any

class Model(pydantic.BaseModel):
    given: int = 0
    other: int = 0

class Slotted:
    __slots__ = ("hidden",)

@dataclass
class Record(Slotted):
    count: int = 0

    @cached_property
    def double(self):
        return 2 * self.count

@dataclass
class Locked:
    def __post_init__(self):
        self.lock = threading.Lock()

class Base(abc.ABC):
    BASE

class Shop(Base):
    STATE

    @command
    def act(self) -> Any:
        BODY
"""
SAVES = (
    "def save(self): return json.dumps(self.items).encode()|"
    "def load(self, saved): self.items += json.loads(saved)"
)


def shop(state, body="pass", base="pass"):
    parts = {"STATE": state.replace("|", "\n    "), "BODY": body, "BASE": base}
    source = SHOP
    for mark, part in parts.items():
        source = source.replace(mark, part)
    return module_of(source).Shop


async def results_of(kind, batches=(1, 1, 3)):
    replica = await Replica.open(kind, on_leader=True)
    results = [it for size in batches for it in await replica.lead([call(kind, "act")] * size)]
    return [getattr(it, "message", None) or msgspec.msgpack.decode(it.value) for it in results]


@pytest.mark.parametrize("beside", ["total: int = 0", "rows: Table[int]", SAVES])
@pytest.mark.parametrize(
    "value",
    ["deque()", "bytearray()", "itertools.count()", "([],)", "Frozen({})", "Model()", "Slotted()"],
)
def test_a_mutable_value_in_the_class_body_must_be_annotated(beside, value):
    with pytest.raises(ConfigurationInvalid, match=r"Shop\.jobs needs an annotation.*ClassVar"):
        Definition(shop(f"{beside}|jobs = {value}"))
    Definition(shop(f"{beside}|jobs: ClassVar = {value}"))


def test_so_must_one_that_is_inherited():
    with pytest.raises(ConfigurationInvalid, match=r"Shop\.jobs needs an annotation"):
        Definition(shop("total: int = 0", base="jobs = []"))


def test_a_start_names_all_problems_with_advice_for_their_types():
    state = (
        "jobs = []|seen = set()|path: Slotted|def __init__(self): self.lock = threading.Lock()|"
        "@query|def find(self, *keys): pass|@query|async def wait(self): pass"
    )
    with pytest.raises(ConfigurationInvalid) as caught:
        Definition(shop(state))
    advice = ["*args", "async", "jobs: list,", "seen: set,", "place of the lock", "Slotted a data"]
    assert all(map(str.__contains__, lines := caught.value.why.splitlines(), advice)), lines
    assert len(lines) == len(advice)


@pytest.mark.parametrize("initial", ["[]", "deque(maxlen=9)"])
async def test_a_collection_needs_no_annotation_for_its_items(initial):
    state = f"named: list = []|def __init__(self): self.items = {initial}"
    kind = shop(state, "self.items.append(Record()); return sum(it.count + 1 for it in self.items)")
    assert await results_of(kind) == [1, 2, 3, 4, 5]


async def test_a_command_checks_only_the_rows_that_it_changes(monkeypatch):
    def version(field):
        body = "[self.rows.setdefault(it, self.Row()) for it in 'abc'][0].model.given += 1"
        return shop(
            f"@dataclass|class Row: model: Model = field(default_factory=Model){field}|"
            "rows: Table[Row]",
            body,
        )

    async def checked():
        encoded.clear()
        assert isinstance(await replica.call("act"), Returned)
        return len(encoded)

    encoded, encode = [], RowFormat.encode
    monkeypatch.setattr(RowFormat, "encode", lambda *a, **k: encoded.append(1) or encode(*a, **k))
    replica = await Replica.open(version(""), on_leader=True)
    assert [await checked(), await checked()] == [4, 1]
    await replica.restart(version("; added: int = 0"))
    assert [await checked(), await checked()] == [3, 1]


def test_an_immutable_value_needs_no_annotation():
    values = "(1, 'a'), Color.RED, Frozen(2), re.compile('a'), log, object(), list[int], len"
    Definition(shop(f"rows: Table[int]|__removed__ = {{'old'}}|fixed = {values}|Kind = Model"))


@pytest.mark.parametrize(
    "state, body, why",
    [
        ("one: Record = Record()", "self.one.hidden = 1", "Record.hidden is not a field"),
        ("rows: Table[Record]", "self.rows.setdefault('', Record()).hidden = 1", "Record.hidden"),
        ("ones: list[Locked] = []", "self.ones.append(Locked())", "Locked.lock is not a field"),
        ("one: Record = Record()", "self.one.count += self.one.double + 1", "is a cached_property"),
        ("rows: Table[int]", "vars(self)['seen'] = 1", "Shop.seen is not a field"),
        ("total: int = 0|__removed__ = {'hits'}", "self.hits = 1", "is listed in __removed__"),
        (
            (
                "lines: dict[str, Any]|"
                "def __init__(self): self.lines = defaultdict(functools.partial(deque, maxlen=2))"
            ),
            "self.lines.default_factory = functools.partial(deque, maxlen=3)",
            "without its factory",
        ),
    ],
)
async def test_a_command_that_leaves_something_unstored_fails(state, body, why):
    assert all(why in message for message in await results_of(shop(state, body)))


@pytest.mark.parametrize(
    "state, body, expected",
    [
        (
            "one: Record = Record()",
            "was_cached = 'double' in vars(self.one); self.one.double; return was_cached",
            [False, False],
        ),
        (
            "one: Model = Model()",
            "seen = len(self.one.model_fields_set); self.one = Model(given=1); return seen",
            [2, 2],
        ),
        (
            "n: dict[str, int]|def __init__(self): self.n = defaultdict(lambda: len(self.n))",
            "return self.n[str(len(self.n))]",
            [0, 1],
        ),
    ],
)
async def test_the_next_command_gets_what_loading_would_give(state, body, expected):
    assert await results_of(shop(state, body), (1, 1)) == expected


async def test_a_command_whose_result_does_not_fit_is_taken_back():
    kind = shop(
        "rows: Table[int]|@command|def bad(self) -> int: self.rows['k'] = 1; return 'a'",
        "return len(self.rows)",
    )
    replica = await Replica.open(kind, on_leader=True)
    assert (await replica.call("bad")).error == "TypeError"
    assert msgspec.msgpack.decode((await replica.call("act")).value) == 0


async def test_a_class_with_its_own_save_keeps_only_what_it_saves_also_within_a_batch():
    body = "self.items.append(0); self.calls += 1; return [len(self.items), self.calls]"
    kind = shop(f"items: list[int] = []|calls = 0|{SAVES}", body)
    assert await results_of(kind) == [[count, 1] for count in range(1, 6)]


@pytest.mark.long
@pytest.mark.parametrize("runs_on", ["leader", "every-node"])
@pytest.mark.parametrize(
    "state, body",
    [
        ("seen: ClassVar[list[int]] = []", "self.seen.append(1)"),
        ("rows: Table[int]|seen = 0", "type(self).seen += 1"),
    ],
)
def test_check_machine_finds_a_changed_value_of_the_class(state, body, runs_on):
    with pytest.raises(NotConforming, match="act changed seen"):
        check_machine(shop(f"__runs_on__ = '{runs_on}'|{state}", body), examples=1)


@pytest.mark.parametrize(
    "state, step, warning",
    [
        ("total: int = 0", 0.001, None),
        ("total: int = 0", 0.02, "the attributes of Shop take 20 ms to save"),
        ("total: int = 0|__runs_on__ = 'leader'", 0.02, None),
        ("rows: Table[int]", 0.3, "Shop.act has blocked this node for 0.30 s"),
    ],
)
async def test_a_warning_goes_by_the_measured_time(monkeypatch, caplog, state, step, warning):
    clock, kind = SimpleNamespace(now=0.0), shop(state)
    clock.perf_counter = clock.thread_time = lambda: clock.now
    for module in (costs, runner):
        monkeypatch.setattr(module, "time", clock)
    save = Definition.save

    def slow_save(*arguments, **options):
        clock.now += step
        return save(*arguments, **options)

    monkeypatch.setattr(Definition, "save", slow_save)
    with caplog.at_level(logging.WARNING):
        await results_of(kind)
    assert [one[: len(warning or "")] for one in caplog.messages] == [warning] * bool(warning)
