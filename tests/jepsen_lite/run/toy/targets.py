"""A correct target for the toy service, and variants that each have one problem."""

import asyncio
import socket
import sys
import threading
import time
from contextlib import closing, suppress
from functools import partial
from pathlib import Path
from types import SimpleNamespace

from jepsen_lite import Refused, Request, Target, Workload
from jepsen_lite.checkers import Illegal

SERVER = str(Path(__file__).with_name("server.py"))


class Client:
    def __init__(self, node):
        self.node = node
        with socket.create_connection((node.host, node.public["client"])) as connection:
            self.file = connection.makefile("rw")

    def send(self, line):
        self.file.write(f"{line}\n")  # in one piece, because another thread may close the file
        self.file.flush()
        response = self.file.readline()
        if not response.endswith("\n"):
            raise ConnectionError("the connection closed")
        return [int(word) for word in response.split()]

    def add(self, element):
        self.send(element)

    def elements(self):
        return self.send("")

    def close(self):
        self.file.close()


class Toy(Target):
    """The timeouts are so long that a slow machine changes no verdict."""

    nodes = 2
    workload = "set"
    faults = ("none",)
    operation_seconds = 30.0
    start_seconds = recovery_seconds = 120.0
    settle_seconds = 0.0
    fault_seconds = 0.2
    client_class = Client

    def __init__(self, durable=True):
        self.durable = durable
        if not durable:
            self.recovery_seconds = 3.0  # A run waits this long for the missing elements.

    def commands(self, me, nodes):
        shared = [str(nodes[0].dir / "set")] if self.durable else []
        return [[sys.executable, "-IS", SERVER, me.host, str(me.listen["client"]), *shared]]

    def client(self, node):
        return self.client_class(node)


class Blocking(Toy):
    """Some calls block for ever."""

    operation_seconds = 0.3

    class client_class(Client):  # noqa: N801
        def add(self, element):
            if element % 20 == 0:
                threading.Event().wait()
            super().add(element)


class Stubborn(Toy):
    """Some coroutines ignore cancellation, and others wait for a thread that never finishes."""

    operation_seconds = 0.3

    class client_class(Client):  # noqa: N801
        async def add(self, element):
            while element % 20 == 0:
                with suppress(BaseException):
                    await asyncio.Event().wait()
            if element % 20 == 1:
                await asyncio.to_thread(threading.Event().wait)
            await asyncio.to_thread(super().add, element)


class Standby(Toy):
    """Only the first node serves clients."""

    def ready(self, node):
        return True

    def client(self, node):
        if node.index:
            raise Refused("not the leader")
        return Client(node)


class NeverListensAgain(Toy):
    """The second node hangs when it is restarted, and its clients turn to the first one."""

    faults = ("kill-all",)

    def commands(self, me, nodes):
        self.first = nodes[0]
        if me.index and (me.dir / "started").exists():
            return [["sleep", "1000"]]
        (me.dir / "started").touch()
        return super().commands(me, nodes)

    def ready(self, node):
        """Wait for the first start of each node, because no client would notice a slow one."""
        if not (node.dir / "served").exists():
            with closing(Client(node)) as client:
                client.elements()
            (node.dir / "served").touch()
        return True

    def client(self, node):
        return Client(self.first)


class Typo(Toy):
    class client_class(Client):  # noqa: N801
        def add(self, element):
            self.sned(element)


class WrongType(Toy):
    class client_class(Client):  # noqa: N801
        def elements(self):
            return [str(element) for element in super().elements()] or ["0"]


class HangingHook(Toy):
    start_seconds = 0.2

    def prepare(self, me, nodes):
        threading.Event().wait()


class Exiting(Toy):
    def commands(self, me, nodes):
        return [["sh", "-c", "echo \x1b[2Junknown flag --prot; seq 100; exit 3"]]


class Silent(Toy):
    def commands(self, me, nodes):
        return [["sh", "-c", "exec sleep 600"]]

    def prepare(self, me, nodes):
        with (me.dir.parent / "log").open("a") as log:
            log.write("waiting for a licence\n")

    def environment(self, me):
        self.start_seconds = 0.2  # This is the last hook, so only the wait for the node is short.
        return {}


class Unrecoverable(Toy):
    """After a restart, a node runs but does not serve."""

    faults = ("kill-all",)
    recovery_seconds = settle_seconds = 0.5

    def commands(self, me, nodes):
        script = '[ -e started ] && exec sleep 600; touch started; exec "$@"'
        return [["sh", "-c", script, "sh", *super().commands(me, nodes)[0]]]


class LaggingBank(Toy):
    """The accounts become visible a little after they were opened."""

    workload = "bank"
    settle_seconds = 0.5

    def client(self, node):
        return self

    def open_accounts(self, balances):
        self.accounts, self.opened = balances, time.monotonic()

    async def transfer(self, source, destination, amount):
        if enough := self.accounts[source] >= amount:
            self.accounts[source] -= amount
            self.accounts[destination] += amount
        return enough

    async def balances(self):
        return dict(self.accounts) if time.monotonic() > self.opened + 0.4 else {}


class JammedLock(Toy):
    """A lock in memory, which denies the next *denials* acquires after the first fault."""

    nodes = 1
    workload = "lock"
    faults = ("jam",)
    recovery_seconds = 0.2

    def __init__(self, denials):
        super().__init__()
        self.denials, self.jammed, self.owner = denials, False, None

    def extra_faults(self):
        return {"jam": self.jam}

    def jam(self, node, nodes):
        self.jammed = True
        return True

    def client(self, node):
        return self

    async def acquire(self, owner):
        if self.jammed and self.denials:
            self.denials -= 1
            return False
        self.owner = self.owner or owner
        return self.owner == owner

    async def release(self, owner):
        if held := self.owner == owner:
            self.owner = None
        return held


class InMemory(Toy):
    """The nodes run, but the clients use one list in memory. A subclass defines `read`."""

    def __init__(self):
        super().__init__()
        self.added = []

    def client(self, node):
        return SimpleNamespace(add=partial(self.add, node), elements=partial(self.read, node))

    def add(self, node, element):
        self.added.append(element)


class LateReplica(InMemory):
    """The second node returns nothing for its first *stale_reads* reads after a write."""

    def __init__(self, stale_reads):
        super().__init__()
        self.stale_reads, self.reads = stale_reads, 0

    def add(self, node, element):
        super().add(node, element)
        self.reads = 0

    def read(self, node):
        self.reads += node.index
        return [] if node.index and self.reads <= self.stale_reads else list(self.added)


class NeverReturns(InMemory):
    """After a fault, the second node is ready but refuses the methods in *refused*."""

    faults = ("damage",)
    recovery_seconds = 3

    def __init__(self, refused):
        super().__init__()
        self.refused, self.is_damaged = refused, False

    def extra_faults(self):
        return {"damage": self.damage}

    def damage(self, node, nodes):
        self.is_damaged = True
        return True

    def ready(self, node):
        return True

    def admit(self, node, method):
        if node.index and self.is_damaged and method in self.refused:
            raise Refused("still recovering")

    def add(self, node, element):
        self.admit(node, "add")
        super().add(node, element)

    def read(self, node):
        self.admit(node, "elements")
        return list(self.added)


class SlowToSettle(Toy):
    settle_seconds = 3600.0


class SlowFaults(Toy):
    faults = ("pause",)
    fault_seconds = 998.0


class WrongOperation(Workload):
    name = model = "set"
    methods = ("elements",)

    def request(self, rolls):
        return self.probe()

    def probe(self):
        return Request("elements")


def finds_nothing(state, call):
    if call.ok and call.result is not None:
        raise Illegal
    return state


class LookUp(Workload):
    """Its operation has a key and a value, and its correct result is None."""

    name = "look-up"
    model = f"{__name__}:finds_nothing"
    methods = ("look_up",)

    def request(self, rolls):
        return self.probe()

    def probe(self):
        return Request("look_up", "table", 7)


class Empty(Toy):
    class client_class(Client):  # noqa: N801
        def look_up(self, key, value):
            self.elements()


class NotJson(WrongOperation):
    def request(self, rolls):
        return Request("add", None, b"1")


class Misspelled(WrongOperation):
    def request(self, rolls):
        return rolls.choise([])
