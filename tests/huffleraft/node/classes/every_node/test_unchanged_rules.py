"""The stricter rules for the leader do not apply to a call in the log, or replicas would differ."""

import msgspec
import pytest

from huffleraft.node.classes import table_rows
from tests.huffleraft.node.classes.mistakes import shop
from tests.huffleraft.node.classes.replica import Replica

pytestmark = pytest.mark.anyio

SHOP = """
import threading

@dataclass
class Order:
    count: int = 0

    def __post_init__(self):
        self.lock = threading.Lock()

    @cached_property
    def seen(self):
        return []

class Shop:
    numbers: Table[int]
    orders: Table[Order]

    @cached_property
    def kept(self):
        return []

    @command
    def fill(self):
        self.numbers.update(a=1, b=2, xa=3, xb=4)

    @command
    def act(self):
        BODY
"""


@pytest.mark.parametrize(
    "body, expected",
    [
        ("self.orders['k'] = Order(); self.orders['k'].seen.append(1); return 1", 1),
        ("self.kept.append(1); return self.kept", [1]),
        ("return Order(), {1}", [{"count": 0}, [1]]),
        (
            "return [(it, self.numbers.pop('xb', 0)) for it in self.numbers.keys_from('x')]",
            [["xa", 4], ["xb", 0]],
        ),
        ("return bool(self.numbers)", "ValueError"),
        ("del self.numbers['a']; return next(iter(self.numbers))", "ValueError"),
        ("return list(self.numbers.keys_from('x', after='xa'))", "TypeError"),
    ],
)
async def test_a_replayed_command_has_the_result_that_it_always_had(monkeypatch, body, expected):
    monkeypatch.setattr(table_rows, "ROWS_MAX", 3)
    replica = await Replica.open(shop(SHOP, body))
    await replica.call("fill")
    result = await replica.call("act")
    assert (getattr(result, "error", None) or msgspec.msgpack.decode(result.value)) == expected
