"""Commands that would make replicas differ are refused, and similar correct ones are not."""

import logging
import time
import uuid
from textwrap import indent

import pytest

from examples.scheduler.scheduler import Jobs
from huffleraft import MemoryCluster, MemoryDisk, RaftMachine, command, query
from huffleraft.errors import MethodRaised
from huffleraft.node.classes.flow import effects_of, walker
from huffleraft.node.classes.messages import Returned
from huffleraft.raftstore.lifecycle import bootstrap
from huffleraft.testing import NotConforming, check_machine
from tests.huffleraft.node.machine.mistakes import cases, module_of, shop, with_body
from tests.huffleraft.node.machine.replica import Replica

SHOP = """
RANDOM = random.Random(1)
COLORS = {"red", "green"}
SIZES = ("small", "large")
new_token = functools.partial(secrets.token_hex, 8)
new_id = lambda: uuid4().hex

def stamp(): return int(time.time())
def stamp_on(order): order.made = stamp()
def first(items): return next(iter(items))
def roll(generator): return generator.random()
def depth(n): return 0 if n == 0 else depth(n - 1) + 1
def report(began): log.info("took %f", time.monotonic() - began)

def timed(function):
    @functools.wraps(function)
    def wrapper(*args, **named):
        began = time.monotonic()
        result = function(*args, **named)
        report(began)
        return result
    return wrapper

@contextmanager
def timer():
    began = time.monotonic()
    yield
    report(began)

@functools.cache
def cached_id(name): return uuid4().hex

class Ids:
    def next(self): return uuid4().hex
    def time(self): return 5
IDS = Ids()

class Note:
    def __init__(self, text):
        self.text = text
        self.made = time.time()

@dataclass
class Order:
    name: str = ""
    made: float = 0.0
    tags: set[str] = field(default_factory=set)
    def touch(self): self.made = time.time()

@dataclass
class Ticket:
    name: str
    id: str = field(default_factory=lambda: str(uuid.uuid4()))

@dataclass
class Event:
    name: str
    made: float = 0.0
    def __post_init__(self): self.made = self.made or time.time()

class Receipt(msgspec.Struct):
    id: uuid.UUID = msgspec.field(default_factory=uuid.uuid4)

class Base:
    def inherited(self): return random.random()
    def overridden(self): return time.time()

class Shop(Base):
    value: Any = None
    total: int = 0
    text: str = ""
    queue: list[str] = []
    counts: dict[str, int] = {}
    prices: dict[str, float] = {}
    balance: float = 0.0
    votes: dict[str, int] = defaultdict(int)
    inbox: dict[str, list[str]] = {}
    free: set[str] = set()
    taken: set[str] = set()
    maybe: frozenset[str] | None = None
    groups: dict[str, set[str]] = {}
    orders: dict[str, Order] = {}
    clock: ClassVar = time.time
    KINDS: Final = frozenset({"a", "b"})

    def _id(self): return self.__id()
    def __id(self): return uuid.uuid4().hex
    @staticmethod
    def _now(): return time.time()
    @classmethod
    def _today(cls): return date.today()
    @property
    def moment(self): return datetime.now(UTC)
    @query
    def age(self): return time.time() - self.total
    def overridden(self): return 1
    dice = random.Random()
    timings = weakref.WeakSet()
    def _when(self, moment=None): return moment or time.time()
    def _then(self, moment=None):
        if moment is None: moment = time.time()
        return moment
    def _push(self, name): self.queue.append(name)
    def _release(self, name): self.taken.discard(name)
    def _all(self): return self.free | self.taken
    def _each(self):
        for one in self.free:
            yield one
"""
ACT = """
@command
@timed
def act(self, name: str, names: set[str], anything, at: At = At.FILLED_IN):
    BODY
"""
WITH_ACT = SHOP + indent(ACT, "    ")

CLOCKS_AND_CHANCE = """
self.value = time.time()
self.value = now()
return time.monotonic_ns()
self.value = datetime.now(UTC).isoformat()
self.value = dt.datetime.utcnow()
self.value = dt.date.today()
self.value = time.strftime("%Y")
self.value = time.gmtime().tm_year
self.counts[str(uuid.uuid4())] = 1
self.queue.append(uuid4().hex)
self.total += random.randint(1, 6)
self.value = choice(self.queue)
shuffle(self.queue)
deck = [1, 2]; random.shuffle(deck); self.value = deck
self.value = random.Random().random()
self.value = random.Random(time.time()).random()
self.value = random.SystemRandom().random()
self.value = RANDOM.random()
self.value = roll(random)
self.value = secrets.token_urlsafe()
self.value = secrets.choice("ab")
self.value = os.urandom(4)
self.value = hash(name) % 4
self.value = new_token()
self.value = new_id()
self.value = cached_id(name)
self.value = IDS.next()
self.value = Ids().next()
self.value = stamp()
self.value = self._when()
self.value = self._then(anything)
self.value = self.dice.random()
self.value = self._id()
self.value = self._now()
self.value = Shop._now()
self.value = type(self)._today()
self.value = self.moment
self.value = self.age()
self.value = self.clock()
self.value = self.inherited()
self.value = super().overridden()
self.value = getattr(time, "time")()
setattr(self, name, time.time())
self.value = Ticket(name)
self.value = Event(name)
self.value = Receipt()
self.value = Note(name)
self.value = Order(name, made=time.time())
self.value = replace(Order(), made=time.time())
self.orders[name].touch()
anything.touch(); self.value = anything
order = Order(); order.touch(); self.orders[name] = order
order = Order(); stamp_on(order); self.orders[name] = order
order = Order(); self.orders[name] = order; order.made = time.time()
entry = {}; entry["times"] = []; entry["times"].append(now()); self.value = entry
clock = time.time; self.value = clock()
import time as t; self.value = t.time()
from uuid import uuid1 as make; self.value = make()
self.value = f"{name}-{time.time()}"
self.value = name or uuid4().hex
self.value = [random.random() for _ in range(3)]
self.value = list(map(lambda _: random.random(), self.queue))
self.queue.sort(key=lambda _: random.random())
self.counts = {k: v for k, v in self.counts.items() if v > time.time()}
heapq.heappush(self.value, (time.time(), name))
a, b = 1, time.time(); self.value = b
assert time.time() > 5
random.random() < 0.5 and self.queue.append(name)
if (moment := time.time()) > 5: self.total = 1
if time.time() > self.total: raise ValueError
if time.time() > self.total: return
|self.total += 1
if random.random() < 0.5: self._push(name)
if random.random() < 0.5: return 1
|return 2
while self.queue and self.total < time.time(): self.queue.pop()
for _ in range(random.randint(1, 2)): self.total += 1
def make(): return uuid4()
|self.value = make()
try: self.value = time.time()
|except ValueError: pass
with timer(): self.value = time.time()
match name:
    case "a": self.value = time.time()
previous = 0
|for _ in self.queue: self.value = previous; previous = time.time()
"""

SET_ORDER = """
return self.free.pop()
self.free.pop()
self.value = names.pop()
self.value = set(self.queue).pop()
self.value = next(iter(self.free))
self.value = first(self.free)
self.value = next(one for one in self.free if one > name)
self.value = list(self.free)[0]
self.value = list(self.free)[:3]
self.value = [*self.free]
self.value = tuple(self.maybe)
self.queue = list(set(self.queue))
self.queue = list({one.lower() for one in self.queue})
self.queue = [one.upper() for one in self.free]
self.queue = list(map(str.upper, self.free))
self.queue = list(self.free - self.taken)
self.queue = list(self.free.union(names))
self.queue = list(self.free.copy())
self.queue = list(self.counts.keys() - self.queue)
self.queue = list(self._all())
self.queue = list(self._each())
self.queue = list(COLORS)
self.queue = list(self.KINDS)
self.queue = list(self.groups[name])
self.queue = list(self.groups.get(name, ()))
self.queue = list(self.orders[name].tags)
self.queue = sorted(self.free, key=len)
self.queue.extend(self.free)
self.queue += self.free
self.value = {"names": list(names)}
self.text = ",".join(self.free)
self.text = f"{self.free}"
self.text = json.dumps(list(self.free))
self.counts = dict.fromkeys(self.free, 0)
self.counts = {one: 0 for one in self.free}
self.counts.update({one: 0 for one in self.free})
self.counts = dict(zip(self.free, range(9)))
self.value = min(self.free, key=self.counts.get)
self.value = max(self.free, key=lambda one: self.counts[one])
self.value = random.Random(at.index).choice(list(self.free))
self.value = list(itertools.islice(self.free, 2))
self.value, *rest = self.free
self.groups.setdefault(name, set()).pop()
for group in self.groups.values(): group.pop()
for key, group in self.groups.items(): self.inbox[key] = list(group)
for one in self.free: self.queue.append(one)
for one in self.free: self._push(one)
for one in self.free: self.value = one
for one in self.free: self.text += one
for one in self.free: return one
for one in self.free: self.counts[one] = 0
for one in self.free: self.votes[one] += 1
for one in self.free: self.inbox.setdefault(one, []).append(name)
for one in self.free: self.orders[one].name = self.queue.pop()
for one in self.free: self.taken.add(one); break
for number, one in enumerate(self.free): self.orders[one].made = number
for one in self.free: last = one
|self.value = last
found = []
|for one in self.free: found.append(one)
|self.queue = found
while self.free: self.queue.append(self.free.pop())
for one in self.free: self.text = self.text + one
for one in self.free: self.queue = [*self.queue, one]
for one in self.free: self.total += 1; self.orders[one].made = self.total
for one in self.free:
    if len(self.taken) < 2: self.taken.add(one)
left = 5
|for one in self.free:
    if left >= len(one): left -= len(one); self.taken.add(one)
self.queue[:] = self.free
self.text = "%s" % self.free
for one in names:
    if one not in self.free: raise ValueError
    self.free.remove(one)
for one in names:
    assert one in self.free
    self.taken.add(one)
self.value = sum(self.prices[one] for one in names)
for one in names: self.balance += self.prices[one]
"""

CORRECT = """
self.value = at.timestamp, at.time, at.index
self.value = datetime.fromtimestamp(at.timestamp, UTC).date()
self.value = datetime.fromtimestamp(at.timestamp, UTC).time()
self.value = time.strftime("%Y", time.gmtime(at.timestamp))
self.value = uuid.uuid5(uuid.NAMESPACE_DNS, name), uuid.UUID(int=at.index)
self.value = random.Random(at.index).random()
self.value = roll(random.Random(at.index))
random.Random(at.index).shuffle(self.queue)
generator = random.Random(); generator.seed(at.index); self.value = generator.random()
self.value = random.Random(at.index).choice(sorted(self.free))
self.value = secrets.compare_digest(name, "a")
self.value = hash(at.index)
self.value = IDS.time()
self.value = self._when(at.timestamp), self._then(moment=at.time)
self.timings.add(Note(name))
self.value = self.overridden()
self.value = depth(self.total)
self.value = Ticket(name, str(at.index)), Ticket(name, id=name), Receipt(id=anything)
self.value = Ticket(**anything)
self.value = Event(name, at.timestamp)
self.value = isinstance(anything, (Ticket, Note))
self.value = anything.time, anything.random, anything.now
time = at.time; random = 4; self.value = time + random
log.info("%s at %s", name, datetime.now()); self.total += 1
print(time.time(), list(self.free), self.moment); self.total += 1
began = time.monotonic(); self.total += 1; report(began); return self.total
began = time.monotonic(); self.total += 1
|if time.monotonic() - began > 1: log.warning("slow")
|return self.total
if random.random() < 0.01: log.debug("a sample: %s", name)
|self.total += 1
with timer(): self.total += 1
moment = time.time(); log.info("%f", moment); moment = at.timestamp; self.value = moment
a, b = 1, time.time(); log.info("%f", b); self.value = a
if not name: raise ValueError(f"no name at {time.time()}, only {self.free}")
time.sleep(0); self.total += 1
self.free.add(name); self.taken.discard(name); return name in self.free
self.free |= names; self.taken -= names; self.free.update(list(names))
self.free = {one for one in self.free if one != name}
self.free = set(one.lower() for one in names)
self.value = self.free & names, frozenset(self.free), len(self.free), self.free <= names
self.value = self.free.issubset(one for one in names)
self.value = any(one > name for one in self.free), all(map(len, self.free))
self.value = sum(len(one) for one in self.free), len(list(self.free))
self.value = min(self.free), max(self.free, default=None), heapq.nsmallest(2, self.free)
self.value = min(self.free, key=lambda one: (self.counts[one], one))
self.value = min(sorted(self.free), key=self.counts.get)
self.value = name.startswith(tuple(self.free))
self.value = Order(name, tags=names)
seat = min(self.free); self.free.remove(seat); return seat
self.queue = sorted(self.free)
self.queue = sorted(list(self.free), reverse=True)[:2]
self.queue = sorted([one for one in self.free if one], key=str.lower)
self.queue = sorted(self.free, key=self.counts.get)
self.queue = sorted(self._each())
self.queue = list(self.free); self.queue.sort()
found = list(self.free); found.sort(); self.queue = found
names = sorted(names); self.queue.extend(names)
self.text = ",".join(sorted(self.free))
self.queue = list(dict.fromkeys(self.queue)) + list(SIZES)
self.queue = [one for one in self.queue if one in self.free]
self.value = self.queue.pop(), self.counts.pop(name), self.counts.popitem(), self.groups.pop(name)
self.value = next(iter(self.counts)), list(self.groups), list(self.groups.values())
self.groups = {one: set(names) for one in self.queue}
lengths = {one: len(one) for one in self.free}; self.total = lengths[name]
(only,) = self.free; self.value = only
return self.free
return list(self.free)
for one in sorted(self.free): self.queue.append(one); self.counts[one] = 0
for one in self.free: self.taken.add(one)
for one in self.free: self._release(one)
for one in self.free: self.total += len(one)
for one in self.free: self.total = max(self.total, len(one))
for one in self.free: self.counts[one] += 1
for one in self.free: self.counts[one] = self.counts[one] + 1
for one in self.free: del self.counts[one]
for one in self.free: self.counts.pop(one, None)
for one in self.free: self.inbox[one].append(name)
for one in self.free: self.orders[one].name = name
for one in self.free: log.info("%s", one)
for one in self.free:
    if one in self.counts: self.counts[one] = 0
for one in list(self.free):
    if one > name: self.free.remove(one)
for one in self.free:
    if one > name: return True
|return False
for one in self.free:
    if not one: raise ValueError(one)
for one in names:
    if one not in self.free: raise ValueError
|for one in names: self.free.remove(one)
for one in names:
    try:
        if one not in self.free: raise ValueError
        self.taken.add(one)
    except ValueError: pass
self.value = sum(self.prices[one] for one in sorted(names))
self.value = math.fsum(self.prices[one] for one in names)
self.value = sum(self.counts[one] for one in names)
for one in self.free:
    if one > name: self.value = True; break
for one in self.free:
    parts = []
    parts.append(one)
    self.orders[one].name = "".join(parts)
for one in self.free: self.taken.add(one)
|for one in self.queue: self.value = one
total = 0
|for one in self.free: total += len(one)
|self.total = total
best = ""
|for one in self.free:
    if one > best: best = one
|self.value = best
found = []
|for one in self.free: found.append(one)
|self.queue = sorted(found)
while self.free: self.taken.add(self.free.pop())
while self.free and self.queue:
    one = max(self.free); self.free.remove(one); self.counts[one] = self.queue.pop()
for one in self.free: self.total += 1; log.info("%d", self.total)
for one in self.free: self.queue = [other for other in self.queue if other != one]
for one in self.free:
    size = 0
    for letter in one: size += 1
    self.orders[one].made += size
    if self.orders[one].made > 5: self.taken.add(one)
todo, seen = {name}, set()
|while len(todo) > 0:
    one = todo.pop(); seen.add(one); todo |= self.groups[one] - seen
|self.taken = seen
"""


def difference(kind, caplog):
    found = effects_of(kind, kind())["act"].difference
    assert not caplog.records, "the walk has failed"
    return found


def differences(text, caplog):
    """Return what is found in each of the bodies in *text*, as commands of one class."""
    bodies = cases(text)
    methods = (indent(ACT.replace("act", f"act{n}"), "    ") for n in range(len(bodies)))
    kind = module_of(SHOP + "".join(map(with_body, methods, bodies))).Shop
    effects = effects_of(kind, kind())
    assert not caplog.records, "the walk has failed"
    return {body: effects[f"act{n}"].difference for n, body in enumerate(bodies)}


def test_a_clock_or_a_random_source_is_found(caplog):
    found = differences(CLOCKS_AND_CHANCE, caplog)
    assert [body for body in found if "()" not in found[body]] == []


def test_the_order_of_a_set_is_found(caplog):
    found = differences(SET_ORDER, caplog)
    assert [body for body in found if "the order of a set" not in found[body]] == []


def test_a_correct_command_is_not_accused(caplog):
    assert {body: why for body, why in differences(CORRECT, caplog).items() if why} == {}


def test_the_scheduler_is_not_accused():
    assert not any(one.difference for one in effects_of(Jobs, Jobs()).values())


@pytest.mark.parametrize(
    "body, is_found",
    [
        ("self.value = time.time()", True),
        ("self.value = [uuid4() for _ in name]", True),
        ("self.value = self._id()", True),
        ("return self.free.pop()", True),
        ("self.value = random.Random(at.index).random(), time.gmtime(at.timestamp)", False),
        ("log.info('%f', time.time()); self.free.add(name)", False),
    ],
)
def test_without_source_the_names_are_checked(body, is_found, caplog):
    assert bool(difference(shop(WITH_ACT, body, has_source=False), caplog)) is is_found


SAVING_ITSELF = """
class Shop:
    def __init__(self):
        self.free, self.seconds, self.log = set(), 0.0, logging.getLogger("shop")
        self.saved_dice, self.dice, self.clock = random.Random(1), random.Random(1), time.time

    def save(self): return repr((sorted(self.free), self.saved_dice.getstate())).encode()
    def load(self, saved): ...

    @command
    def act(self):
        BODY
"""


@pytest.mark.parametrize(
    "body, is_found",
    [
        ("self.free.add(self.clock())", True),
        ("return self.free.pop()", True),
        ("return self.dice.random()", True),
        ("return self.saved_dice.random()", False),
        ("self.seconds = time.time(); self.log.info('%f', time.time())", False),
    ],
)
def test_only_what_a_class_saves_is_its_state(body, is_found, caplog):
    assert bool(difference(shop(SAVING_ITSELF, body), caplog)) is is_found


def test_a_decorator_is_read_too(caplog):
    stamping = WITH_ACT.replace("        report(began)\n", "        args[0].value = began\n")
    assert "time.monotonic() in wrapper" in difference(shop(stamping, "pass"), caplog)


def test_a_walk_that_would_take_too_long_ends_with_a_warning(caplog, monkeypatch):
    monkeypatch.setattr(walker, "STEPS_MAX", 30)
    kind = shop(WITH_ACT, "self.value = now()" + "; self.total += 1" * 30)
    assert effects_of(kind, kind())["act"].difference
    assert "Shop.act is too complex to be checked in full" in caplog.text


def test_a_helper_in_another_module_is_followed(caplog):
    helpers = module_of("def make(): return uuid4()")
    body = f"from {helpers.__name__} import make; self.value = make()"
    assert "uuid.uuid4() in make" in difference(shop(WITH_ACT, body), caplog)


class Orders:
    ids: list[str] = []  # noqa: RUF012

    @command
    def create(self) -> None:
        self.ids.append(str(uuid.uuid4()))

    @command
    def add(self, name: str) -> None:
        logging.getLogger(__name__).debug("added at %f", time.time())
        self.ids.append(name)

    @query
    def count(self) -> int:
        return len(self.ids) if time.time() else 0


@pytest.mark.anyio
async def test_every_node_refuses_the_command_and_serves_the_others(caplog):
    async with MemoryCluster.of_machines(Orders) as cluster:
        await (await cluster.leader()).call(Orders.add, "a")
        for node in cluster.nodes:
            why = r"create was refused: it depends on uuid.uuid4\(\) in create \(test_determinism"
            with pytest.raises(MethodRaised, match=why):
                await node.call(Orders.create)
        assert [await node.call(Orders.count) for node in cluster.nodes] == [1, 1, 1]
    assert "calls of Orders.create are refused" in caplog.text


@pytest.mark.anyio
async def test_an_older_cluster_opens_and_refuses_nothing(monkeypatch):
    disk = MemoryDisk()
    monkeypatch.setattr(bootstrap, "NEWEST", 7)
    for count in (1, 2):
        async with RaftMachine.open(Orders, disk) as orders:
            await orders.call(Orders.create)
            assert await orders.call(Orders.count) == count


@pytest.mark.anyio
async def test_a_command_in_the_log_runs_although_it_would_be_refused():
    assert isinstance(await (await Replica.open(Orders)).call("create"), Returned)


def test_check_machine_reports_the_refusal():
    with pytest.raises(NotConforming, match="create must give the same result on every node"):
        check_machine(Orders)
