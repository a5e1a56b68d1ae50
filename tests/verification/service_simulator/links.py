"""The distances between the machines, and faults of links that may overlap each other."""

import errno
import math
from collections import Counter
from contextlib import asynccontextmanager, contextmanager
from itertools import permutations

from jepsen_lite.machine.proxy.links import CLIENTS, Link
from jepsen_lite.targets.huffleraft.simulation.network import TICK
from tests.verification.service_simulator import internals

_NEW_MACHINES = {"combine": 3} | dict.fromkeys(
    ["add", "add_learner", "join", "promote", "swap", "move"], 1
)


class Links:
    def __init__(self, world):
        self._world, self._network = world, world.network
        environment = world.environment
        spare = sum(_NEW_MACHINES.get(one.change, 0) for one in world.plan.steps)
        count = min(environment.voters + environment.learners + spare, 7)
        self.machines = [f"n{number + 1}" for number in range(count)]
        self.client_machines = []
        self._of_clients = {}
        """The machine to which each socket of a client leads, or would have led."""
        self._cuts, self._refusing = Counter(), Counter()
        self._rng = world.rng("links")
        self._distant = self._rng.choice(self.machines[: environment.voters])
        for pair in permutations(self.machines, 2):
            self._lay(Link(*pair))
        self.add_client_machine(CLIENTS)
        internals.intercept_connections(self._network, self._may_connect)
        internals.close_unaccepted_connections(self._network)

    def add_client_machine(self, name):
        self.client_machines.append(name)
        for link in self.between(name, self.machines):
            self._lay(link)

    def _lay(self, link):
        environment, draw = self._world.environment, self._rng.random()
        is_distant = self._distant in (link.source, link.target)
        share = {"some": draw < 1 / 3, "all": 1, "one": is_distant, "random": draw}[
            environment.layout
        ]
        internals.link_state(self._network, link).extra_latency = share * environment.latency

    @staticmethod
    def between(name, others):
        """Return the links from and to the machine *name*."""
        return [
            link for one in others if one != name for link in (Link(name, one), Link(one, name))
        ]

    @asynccontextmanager
    async def cut(self, links, fate):
        """Make *links* fall silent. *fate* decides what becomes of their data afterwards."""
        self._cuts.update(links)
        await self._network.cut(links)
        yield
        self._cuts.subtract(links)
        await self._network.heal({link: fate for link in links if not self._cuts[link]})

    def forget(self, links):
        """Make the open connections over *links* silent, without telling either end."""
        self._network.forget_connections(links)

    @staticmethod
    def has_forgotten_connection(life, machine):
        """Whether the process *life* still has a forgotten connection with *machine*."""
        return any(one.is_forgotten and _machine_of(one.peer) == machine for one in life.sockets)

    def clients_of(self, machines):
        """Return the client machines that have a connection to one of *machines*.

        A connection that has closed or was refused counts once more, and is then forgotten.
        """
        sockets = self._of_clients
        self._of_clients = {one: to for one, to in sockets.items() if not one.is_closing()}
        return {_machine_of(one) for one, to in sockets.items() if to in machines}

    def time_out_clients(self):
        """Reset the forgotten connections of clients, in place of the kernel's keepalives."""
        # A client may have closed its end, which the node has not noticed.
        ends = [socket for life in self._world.cluster.processes for socket in life.sockets]
        for socket in [*self._of_clients, *(one.peer for one in ends if one.peer)]:
            if socket.is_forgotten and _machine_of(socket) in self.client_machines:
                socket.peer.fail(errno.ETIMEDOUT)
                socket.fail(errno.ETIMEDOUT)

    @contextmanager
    def slowed(self, delays):
        """Add a number of seconds to the latency of each link in *delays*."""
        for link, seconds in delays.items():
            internals.link_state(self._network, link).extra_latency += seconds
        yield
        for link, seconds in delays.items():
            internals.link_state(self._network, link).extra_latency -= seconds

    def stall_clients(self, machine, seconds):
        """Hold up some connections of clients to *machine*, as a lost packet does."""
        for socket, to in self._of_clients.items():
            if to == machine and self._rng.random() < 0.3:
                due = math.ceil((self._world.now + self._rng.uniform(0, seconds)) / TICK)
                socket.last_due = max(socket.last_due, due)

    def reset(self, life, others):
        """Close both ends of the connections between the process *life* and the *others*."""
        for socket in list(life.sockets):
            if socket.peer is not None and _machine_of(socket.peer) in others:
                socket.peer.fail(errno.ECONNRESET)
                socket.fail(errno.ECONNRESET)

    @contextmanager
    def refusing(self, links):
        self._refusing.update(links)
        yield
        self._refusing.subtract(links)

    def _may_connect(self, socket, machine):
        if _machine_of(socket) in self.client_machines:
            self._of_clients[socket] = machine
        if is_refused := self._refusing[Link(_machine_of(socket), machine)]:
            socket.fail(errno.ECONNREFUSED)
        return not is_refused


def _machine_of(socket):
    return socket.incarnation.node if socket.incarnation else CLIENTS
