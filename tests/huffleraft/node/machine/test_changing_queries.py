"""A query returns what plain Python would, and leaves the state as it was."""

import copy

import msgspec
import pytest

from huffleraft.node.classes.flow import effects_of
from tests.huffleraft.node.machine.mistakes import cases, module_of, shop, with_body
from tests.huffleraft.node.machine.replica import Replica

SHOP = """
@dataclass
class Order:
    seen: int = 0
    items: list[str] = field(default_factory=list)
    counts: dict[str, int] = field(default_factory=lambda: defaultdict(int))
    next: Any = None
    def look(self): self.seen += 1
    def size(self): return len(self.items)

@dataclass(slots=True)
class Slotted:
    seen: int = 0

class Packed(msgspec.Struct):
    seen: int = 0

def drain(items): items.clear()
def visit(order):
    if order is not None and order.next is None: order.seen = 9
    elif order is not None: visit(order.next)

class Shop:
    total: int = 0
    queue: list[int] = [3, 1, 2]
    names: set[str] = {"a"}
    points: dict[str, int] = defaultdict(int, a=1)
    scores: dict[str, dict[str, int]] = defaultdict(lambda: defaultdict(int))
    lists: dict[str, list[int]] = {"a": [2, 1], "b": []}
    recent: dict[str, int] = OrderedDict(a=1, b=2)
    orders: dict[str, Order] = {"a": Order(items=["tea"])}
    chain: Any = functools.reduce(lambda rest, _: Order(next=rest), range(9), None)
    slotted: Slotted = Slotted()
    packed: Packed = Packed()

    def __init__(self):
        self.scores = copy.deepcopy(Shop.scores)
        self.scores["a"]["b"] = 1

    @command
    def add(self): self.total += 1

    @cached_property
    def doubled(self): return 2 * self.total
    @property
    def first(self): return self.orders["a"]
    def _find(self, key): return self.lists[key]
"""
ASK = """
    @query
    def ask(self, key: str, other: str):
        BODY
"""

CHANGING = """
self.total += 1; return self.total
self.total = 0.0
self.new = 1
del self.total
self.total = 5; raise ValueError
setattr(self, key, 1)
vars(self)["total"] = 7
self.__dict__["queue"].append(1)
self.add(); return self.total
return self.doubled
return self.points[other]
return self.points[key + "?"], len(self.points)
return self.scores[other][key]
return self.scores[key][other]
return self.scores[key.lower()][other]
return [one[other] for one in self.scores.values()]
return self.orders[key].counts[other]
self.queue.sort(); return self.queue
self.queue.append(1); raise ValueError
self.queue += [1]
queue = self.queue; queue += [1]
queue = self.queue or []; queue.reverse()
return self.queue.pop()
return heapq.heappop(self.queue)
bisect.insort(self.queue, 0)
random.Random(1).shuffle(self.queue)
self.queue[0] = 9
del self.queue[1:]
drain(self.queue)
self.names.add(other)
names = self.names; names |= {other}
self.recent.move_to_end(key)
return self.lists.setdefault(other, [])
self.lists.pop(key)
self.lists[key].append(1)
self.lists.get(key, []).append(1)
self._find(key).clear()
dict(self.lists)[key].append(1)
self.lists.copy()[key].append(1)
{**self.lists}[key].append(1)
sorted(self.lists.values())[0].append(1)
max(self.lists.values(), key=len).append(1)
next(iter(self.lists.values())).append(1)
[one for one in self.lists.values() if one][0].append(1)
for one in self.lists.values(): one.append(1)
for _, one in sorted(self.lists.items()): one.append(1)
for _, one in enumerate(self.lists.values()): one.append(1)
for one in itertools.chain(self.lists.values()): one.append(1)
for one in filter(None, self.lists.values()): one.append(1)
for one in reversed(list(self.lists.values())): one.append(1)
for one in itertools.islice(self.lists.values(), 1): one.append(1)
list(map(drain, self.lists.values()))
self.alias = self.queue; self.alias.append(1)
self.orders[key].seen += 1
self.orders[key].look()
self.first.items.append(other)
copy.copy(self.first).items.append(other)
getattr(self, "queue").append(1)
self.slotted.seen += 1
self.packed.seen += 1
visit(self.chain)
order = self.chain
|while order.next: order = order.next
|order.look()
"""

READING = """
return self.total, self.queue[-1], self.lists[key][0], self.points.get(other)
return sorted(self.queue), self.orders[key].size(), self.first.seen
queue = list(self.queue); queue.sort(); queue.append(1); return queue
queue = self.queue[:]; queue += [1]; return queue
queue = self.queue; queue = sorted(queue); queue.reverse()
total = self.total; total += 1; return total
order = copy.deepcopy(self.first); order.look(); order.items.append(other)
found = []
|for order in self.orders.values(): found.append(order)
groups = {}
|for order in self.orders.values(): groups.setdefault(order.seen, []).append(order)
"""


def shop_with(bodies, **how):
    methods = (with_body(ASK.replace("ask", f"ask{n}"), body) for n, body in enumerate(bodies))
    return module_of(SHOP + "".join(methods), **how).Shop


@pytest.mark.anyio
@pytest.mark.parametrize("has_source", [True, pytest.param(False, marks=pytest.mark.long)])
async def test_what_a_query_changes_is_taken_back(has_source):
    replica = await Replica.open(shop_with(cases(CHANGING), has_source=has_source))
    before, identities = repr(replica.state), list(map(id, replica.state.values()))
    for number, body in enumerate(cases(CHANGING)):
        plain = copy.deepcopy(replica.machine._target)
        try:
            expected = msgspec.msgpack.encode(getattr(plain, f"ask{number}")("a", "z"))
        except ValueError:
            expected = None
        assert repr(vars(plain)) != before, f"{body} is no mistake"
        assert getattr(await replica.call(f"ask{number}", "a", "z"), "value", None) == expected, (
            body
        )
        assert repr(replica.state) == before, body
        assert list(map(id, replica.state.values())) == identities, body


def test_a_query_that_only_reads_copies_nothing():
    kind = shop_with(cases(READING))
    effects = effects_of(kind, kind())
    assert [it for n, it in enumerate(cases(READING)) if effects[f"ask{n}"].changed] == []


@pytest.mark.anyio
@pytest.mark.parametrize("body", ["return self.scores[key][other]", "self.lists[key].sort()"])
async def test_the_work_of_taking_back_does_not_grow_with_the_state(body):
    replica = await Replica.open(shop(SHOP + ASK, body))
    for number in range(100):
        replica.state["scores"][str(number)]["x"] = 1
        replica.state["lists"][str(number)] = []
    undo = replica.machine.undoing["ask"]
    assert len(undo.prepare(replica.machine._target, {"key": "a", "other": "z"})) <= 3


LATER = """
class Growing(dict):
    def __missing__(self, key): return self.setdefault(key, 0)

class Shop:
    total: int = 0
    points: dict[str, int] = {}
    scores: dict[str, dict[str, int]] = {}

    @command
    def fill(self): self.points, self.scores["a"] = KIND, KIND
    def _count(self): self.total += 1
"""


@pytest.mark.anyio
@pytest.mark.parametrize(
    "kind, body",
    [
        ("defaultdict(int)", "self.points[key], self.scores[key][other]"),
        ("Growing()", "self.points[key], self.scores[key][other]"),
        ("{}", "getattr(self, '_cou' + 'nt')()"),
    ],
)
async def test_what_the_initial_values_and_the_source_do_not_show(kind, body):
    replica = await Replica.open(shop(LATER.replace("KIND", kind) + ASK, body))
    await replica.call("fill")
    await replica.call("ask", "a", "z")
    assert replica.state == {"total": 0, "points": {}, "scores": {"a": {}}}


SAVING_ITSELF = """
class Node:
    def __init__(self): self.hits = []
    def add(self): self.hits.append(1)

class Shop:
    __slots__ = ("text", "tree", "waiting", "dice")

    def __init__(self):
        self.text, self.tree, self.waiting = "", {"a": Node()}, deque([1])
        self.dice = random.Random(1)
    def save(self):
        return repr((self.text, self.tree["a"].hits, self.waiting, self.dice.getstate())).encode()
    def load(self, saved): ...

    @command
    def idle(self): ...
"""


@pytest.mark.anyio
@pytest.mark.parametrize(
    "body", ["self.text += key", "self.tree[key].add()", "self.waiting.pop()", "self.dice.random()"]
)
@pytest.mark.parametrize("has_source", [True, False])
async def test_the_same_for_a_class_that_saves_itself(body, has_source):
    replica = await Replica.open(shop(SAVING_ITSELF + ASK, body, has_source=has_source))
    await replica.call("idle")
    before = replica.machine.state_parts()
    await replica.call("ask", "a", "z")
    assert replica.machine.state_parts() == before
