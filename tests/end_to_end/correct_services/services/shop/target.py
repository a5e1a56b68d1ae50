"""Two items sell out after the first fault, and a third stays in stock.

Half of the requests are then refused for good, as they would be without any fault.
"""

from services.shared.clients import Client
from services.shared.targets import OneServer
from services.shop.stock import STOCK

from jepsen_lite import Request, Workload
from jepsen_lite.checkers import Illegal


def step(state, call):
    sold = (state or 0) + (call.f == "buy")
    if call.ok and call.result != sold:
        raise Illegal(f"{sold} were sold")
    return sold


class Sales(Workload):
    name = "sales"
    model = f"{__name__}:step"
    methods = ("buy", "read")

    def request(self, rolls):
        return Request("buy" if rolls.random() < 0.75 else "read", rolls.choice(list(STOCK)))

    def probe(self):
        return Request("read", "poster")

    def final(self):
        return [Request("read", item) for item in STOCK]


class Customer(Client):
    def buy(self, item):
        return self.call("buy", item)

    def read(self, item):
        return self.call("sold", item)


class Shop(OneServer):
    programs = ("shop.server",)
    client_class = Customer
    workload = "sales"
    rate = 30

    def extra_workloads(self):
        return {"sales": Sales}
