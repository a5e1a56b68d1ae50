"""A query returns what plain Python would, and leaves the state as it was."""

import sys

import msgspec
import pytest

from tests.huffleraft.node.classes.mistakes import cases, module_of, shop, with_body
from tests.huffleraft.node.classes.replica import Replica

SHOP = """
@dataclass
class Order:
    seen: int = 0
    items: list[str] = field(default_factory=list)
    counts: defaultdict[str, int] = field(default_factory=lambda: defaultdict(int))
    next: 'Order | None' = None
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
    chain: Order = functools.reduce(lambda rest, _: Order(next=rest), range(9), None)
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
EVERYTHING = """
    @query
    def everything(self): return repr(sorted(vars(self).items()))
"""

CHANGING = """
self.total += 1; return self.total
self.total = 1.0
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
self.queue = tuple(self.queue)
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

ON_EVERY_NODE = """
self.total += 1; return self.total
self.new = 1
del self.total
self.total = 5; raise ValueError
return self.doubled
return self.points[other]
return min([key, other], key=self.points.__getitem__)
return self.scores[other][key]
return self.scores[key][other]
"""


def shop_with(bodies):
    methods = (with_body(ASK.replace("ask", f"ask{n}"), body) for n, body in enumerate(bodies))
    return module_of(SHOP + "".join(methods) + EVERYTHING).Shop


@pytest.mark.long
@pytest.mark.anyio
@pytest.mark.parametrize("on_leader", [True, False])
async def test_a_query_changes_neither_the_state_nor_a_later_answer(on_leader):
    bodies = CHANGING if on_leader else ON_EVERY_NODE
    kind = shop_with(cases(bodies))
    replica = await Replica.open(kind, on_leader=on_leader)
    await replica.call("add")
    before = await replica.call("everything"), replica.machine.state_parts()
    for number, body in enumerate(cases(bodies)):
        plain = replica.machine.definition.new()
        plain.add()
        try:
            expected = msgspec.msgpack.encode(getattr(plain, f"ask{number}")("a", "z"))
        except ValueError:
            expected = None
        assert plain.everything() != msgspec.msgpack.decode(before[0].value), f"{body} is harmless"
        answer = await replica.call(f"ask{number}", "a", "z")
        assert getattr(answer, "value", None) == expected, body
        assert (await replica.call("everything"), replica.machine.state_parts()) == before, body


@pytest.mark.anyio
async def test_the_same_before_the_first_batch():
    replica = await Replica.open(shop_with(["self.queue.append(7)"]), on_leader=True)
    await replica.call("ask0", "a", "z")
    await replica.call("add")
    assert replica.state["queue"] == [3, 1, 2]


@pytest.mark.anyio
async def test_a_query_decodes_only_what_it_reads_and_sees_shared_objects():
    replica = await Replica.open(module_of(SHARING).Shop, on_leader=True)
    await replica.call("add")
    built = sys.modules[replica.kind.__module__].built
    built.clear()
    assert msgspec.msgpack.decode((await replica.call("count")).value) == 1
    assert built == []
    assert msgspec.msgpack.decode((await replica.call("is_shared")).value) is True


@pytest.mark.anyio
async def test_a_cache_of_a_method_gives_no_stale_answer():
    replica = await Replica.open(module_of(SHARING).Shop, on_leader=True)
    for count in (1, 2):
        await replica.call("add")
        assert msgspec.msgpack.decode((await replica.call("cached")).value) == count


SHARING = """
built = []

@dataclass
class Order:
    def __post_init__(self): built.append(self)

class Shop:
    total: int = 0
    orders: list[Order] = []
    newest: Order | None = None

    @command
    def add(self): self.total += 1; self.newest = Order(); self.orders.append(self.newest)
    @query
    def count(self): return self.total
    @query
    def is_shared(self): return self.newest is self.orders[-1]
    @functools.cache
    def _total(self): return self.total
    @query
    def cached(self): return self._total()
"""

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
    "on_leader, body",
    [(True, "self.tree[key].add()"), (True, "self.dice.random()"), (False, "self.text += key")],
)
async def test_the_same_for_a_class_that_saves_itself(on_leader, body):
    answer = f"{body}; return self.save()"
    replica = await Replica.open(shop(SAVING_ITSELF + ASK, answer), on_leader=on_leader)
    await replica.call("idle")
    before = replica.machine.state_parts()
    assert await replica.call("ask", "a", "z") == await replica.call("ask", "a", "z")
    assert replica.machine.state_parts() == before
