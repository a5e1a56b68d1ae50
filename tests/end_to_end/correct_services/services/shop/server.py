"""A shop that numbers the sales of each item, and never sells more than its stock."""

from services.shared.journal import Journal
from services.shared.node import serve
from services.shared.wire import RejectedError
from services.shop.stock import STOCK


class Shop:
    def __init__(self):
        self.sales = Journal()

    def buy(self, item):
        with self.sales.lock:
            if self.sold(item) == STOCK[item]:
                raise RejectedError("sold out")
            self.sales.append(item)
            return self.sold(item)

    def sold(self, item):
        return self.sales.entries.count(item)


if __name__ == "__main__":
    serve(Shop())
