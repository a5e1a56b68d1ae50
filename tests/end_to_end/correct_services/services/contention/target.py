"""Ever more transactions abort. Refused aborts pass plainly, however frequent they become."""

from services.shared.clients import Client
from services.shared.targets import OneServer


class CounterClient(Client):
    def increment(self, amount):
        self.call("increment", amount)

    def count(self):
        return self.call("count")


class Contention(OneServer):
    programs = ("contention.server",)
    client_class = CounterClient
    workload = "counter"
    faults = ("kill-one", "pause-one")
    clients_per_node = 4
    rate = 30
