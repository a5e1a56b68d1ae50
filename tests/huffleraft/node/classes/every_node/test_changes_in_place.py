"""A change in place to a table's value is stored. At cluster version 8, it fails the command."""

import msgspec
import pytest

from huffleraft import Table, command, query
from huffleraft.node.classes.messages import Returned
from huffleraft.node.classes.values.encoding import encode_canonical
from tests.huffleraft.node.classes.mistakes import cases, module_of, shop, with_body
from tests.huffleraft.node.classes.replica import Replica, for_many_seeds

SHOP = """
@dataclass
class Order:
    paid: bool = False
    items: list[str] = field(default_factory=list)
    tags: set[str] = field(default_factory=set)

class Shop:
    carts: Table[list[int]]
    orders: Table[Order]
    nested: Table[tuple[int, dict[str, list[int]]]]
    marks: Table[int]

    @command
    def fill(self):
        self.marks.clear()
        self.carts.clear()
        self.carts.update(a=[2, 1], b=[3])
        self.orders["a"] = Order(tags={"x", "yy", "zzz"})
        self.nested["a"] = 1, {"x": [1]}

    @query
    def state(self) -> tuple[dict, dict[str, Order], dict, dict]:
        tables = self.carts, self.orders, self.nested, self.marks
        return tuple(dict(sorted(one.items())) for one in tables)

    def _cart(self): return self.carts["a"]
"""
ACT = """
    @command
    def act(self):
        self.marks["ran"] = 1
        BODY
"""

LOST = """
self.carts["a"].append(1)
self.carts.get("a").append(1)
self.carts.get("new", []).append(1)
self.carts.setdefault("a", []).append(1)
self.carts.setdefault("new", []).append(1)
self._cart().sort()
del self.carts["a"][0]
self.orders["a"].paid = True
self.orders["a"].items.append("tea")
self.orders["a"].tags.add("new")
self.nested["a"][1]["x"].append(2)
self.carts["a"].append(object())
cart = self.carts["a"]; cart.append(cart)
cart = self.carts["a"]; cart += [1]
for cart in self.carts.values(): cart.clear()
for _, cart in self.carts.items(): cart.append(1)
for key in self.carts.keys_from("b"): self.carts[key].append(1)
dict(self.carts)["b"].append(1)
cart = self.carts["new"] = []; cart.append(1)
cart = []; self.carts.update(new=cart); cart.append(1)
cart = self.carts["a"]; cart.append(1); self.carts["a"] = cart; cart.append(2)
cart = self.carts["a"]; cart.append(1); self.carts["b"] = cart
items = []; self.orders["a"] = Order(items=items); items.append("tea")
self.carts["a"].append(1); self.carts["a"] = self.carts["a"]
self.carts["a"].append(1); self.carts["a"] += [2]
self.carts["a"].append(1); self.carts["a"] = [*self.carts["a"], 2]
self.carts["a"].append(1); return self.carts.pop("a")
one, two = self._cart(), self._cart(); one.append(1); two.append(2); self.carts["a"] = two
one, two = self._cart(), self._cart(); one.append(1); two.append(2)
|self.carts["a"] = one; self.carts["a"] = two
try: self.carts["a"].append(1)
|except Exception: pass
"""

UNSTORABLE = """
self.carts["a"].append(object())
cart = self.carts["a"]; cart.append(cart)
"""

KEPT = """
self.carts["a"] += [1]
cart = self.carts["a"]; cart.append(1); self.carts["a"] = cart
cart = self.carts.get("new", []); cart.append(1); self.carts["new"] = cart
cart = self.carts.setdefault("new", []); cart.append(1); self.carts["new"] = cart
cart = self.carts["a"]; cart.append(1); self.carts["a"] = cart[-2:]
cart = self.carts["a"]; cart.append(1); self.carts["a"] = sorted(cart); cart.clear()
cart = self.carts["a"]; cart.append(1); cart.pop()
cart = self.carts["b"]; cart.sort()
cart = self.carts["a"].copy(); cart.append(1); return cart
cart = self.carts.pop("a"); cart.append(1); self.carts["b"] = cart
cart = self.carts["a"]; del self.carts["a"]; cart.append(1)
cart = self.carts["a"]; cart.append(1); self.carts.clear()
cart = self.carts["b"]; cart.pop()
|if not cart: del self.carts["b"]
cart = self.carts["a"]; cart.append(1)
|if "a" in self.carts: self.carts["a"] = cart[1:]
old, new = self._cart(), self._cart(); new.append(1); self.carts["a"] = new
old, new = self._cart(), self._cart(); new.append(1); self.carts["a"] = new[1:]
new = self._cart(); new.append(1); old = self._cart(); self.carts["a"] = list(new)
self.carts["a"], self.carts["b"] = self.carts["b"], self.carts["a"]
for n in range(3):
    if n not in self._cart(): self.carts["a"] += [n]
cart = self._cart(); self._cart()
|for n in range(3): cart.append(n); self.carts["a"] = cart
for key, cart in self.carts.items(): cart.append(1); self.carts[key] = cart
order = self.orders["a"]; order.tags.add("w"); order.tags.remove("w")
order = self.orders["a"]; order.paid = True; self.orders["a"] = replace(order, items=["tea"])
return self.carts.get("new", object()) is None
"""


class Listing(dict):
    def keys_from(self, prefix):
        return [key for key in self if key.startswith(prefix)]


def shop_with(bodies):
    methods = (with_body(ACT.replace("act", f"act{n}"), body) for n, body in enumerate(bodies))
    return module_of(SHOP + "".join(methods)).Shop


@pytest.mark.anyio
async def test_at_version_8_a_change_that_is_not_stored_fails_the_command_and_rolls_it_back():
    replica = await Replica.open(shop_with(cases(LOST)), level=8)
    await replica.call("fill")
    before = (await replica.call("state")).value
    for number, body in enumerate(cases(LOST)):
        result = await replica.call(f"act{number}")
        assert getattr(result, "error", None) == "ChangeNotStored", body
        assert (await replica.call("state")).value == before, body
    assert result.message.startswith("the value of 'a' in the table carts was changed in place")


@pytest.mark.anyio
@pytest.mark.parametrize(
    "level, on_leader", [(8, False), pytest.param(9, False, marks=pytest.mark.long), (9, True)]
)
async def test_any_other_command_does_what_it_does_with_dicts(level, on_leader):
    bodies = cases(KEPT + LOST if level >= 9 else KEPT)
    bodies = [one for one in bodies if one not in cases(UNSTORABLE)]
    kind = shop_with(bodies)
    replica = await Replica.open(kind, level, on_leader)
    for number, body in enumerate(bodies):
        plain = kind()
        plain.carts, plain.orders, plain.nested, plain.marks = Listing(), {}, {}, {}
        for name in ("fill", f"act{number}"):
            assert isinstance(await replica.call(name), Returned), body
            getattr(plain, name)()
        assert (await replica.call("state")).value == encode_canonical(plain.state()), body


@pytest.mark.anyio
async def test_a_change_that_cannot_be_stored_fails_the_command():
    replica = await Replica.open(shop_with(cases(UNSTORABLE)), on_leader=True)
    await replica.call("fill")
    before = (await replica.call("state")).value
    for number, body in enumerate(cases(UNSTORABLE)):
        assert not isinstance(await replica.call(f"act{number}"), Returned), body
        assert (await replica.call("state")).value == before, body


@pytest.mark.anyio
async def test_below_cluster_version_8_the_change_is_dropped_as_it_was():
    replica = await Replica.open(shop(SHOP + ACT, 'self.carts["a"].append(1)'), level=7)
    await replica.call("fill")
    assert isinstance(await replica.call("act"), Returned)
    carts, *_, marks = msgspec.msgpack.decode((await replica.call("state")).value)
    assert (carts["a"], marks) == ([2, 1], {"ran": 1})


@pytest.mark.anyio
async def test_a_row_of_an_earlier_version_of_the_class_is_not_taken_for_changed():
    replica = await Replica.open(shop(SHOP + ACT, "pass"), level=8)
    await replica.call("fill")
    newer = SHOP.replace("paid: bool = False", "note: str = ''; paid: bool = False")
    await replica.restart(shop(newer + ACT, 'return self.orders["a"].paid'))
    assert isinstance(await replica.call("act"), Returned)


class Programs:
    rows: Table[list[int]]

    @command
    def run(self, steps: list[tuple[str, str, int]]) -> None:
        held = [[], []]
        for number, (action, key, slot) in enumerate(steps):
            match action:
                case "read":
                    held[slot] = self.rows.setdefault(key, [])
                case "append":
                    held[slot].append(number)
                case "store":
                    self.rows[key] = held[slot]
                case "replace":
                    self.rows[key], held = [-number], [[], []]
                case "delete":
                    self.rows.pop(key, None)
                    held = [[], []]

    @query
    def everything(self) -> dict[str, list[int]]:
        return dict(self.rows)


@pytest.mark.long
@pytest.mark.parametrize("level", [8, 9])
def test_a_generated_command_that_succeeds_has_lost_no_change(level, request):
    outcomes = set()

    async def check(random):
        replica, plain = await Replica.open(Programs, level, on_leader=level >= 9), Programs()
        plain.rows, steps, fresh = {}, [], set()
        for _ in range(random.randint(2, 9)):
            action = random.choice(["read", "read", "append", "store", "replace", "delete"])
            steps.append((action, "a", slot := random.randrange(2)))
            # Storing an unchanged copy restores an old value on purpose, which a dict cannot do.
            if action == "store" and slot not in fresh:
                steps.insert(-1, ("append", "a", slot))
            fresh = fresh | {slot} if action == "append" else fresh - {slot}
        result = await replica.call("run", steps)
        outcomes.add(type(result))
        if isinstance(result, Returned):
            plain.run(steps)
        stored = msgspec.msgpack.decode((await replica.call("everything")).value)
        assert stored == plain.rows, steps

    for_many_seeds(check, 100, request.node.nodeid)
    assert len(outcomes) == (2 if level == 8 else 1)
