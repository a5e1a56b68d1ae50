"""The editions of a class that uses chance, in the order in which an operator may install them."""

import random
import time
from dataclasses import dataclass
from itertools import count
from zlib import crc32

from huffleraft import At, Table, command, query
from tests.support.table_operations import COMMAND, QUERY, Crate, first_difference, operate, predict
from tests.verification.service_simulator.replicated import Counters, CountersEverywhere

_SERIALS = count()


class KeptError(Exception):
    """The draw has failed, in a class that keeps the changes of a failed command."""


class TakenBackError(Exception):
    """The draw has failed, in a class with tables."""


@dataclass
class Ticket:
    token: int
    number: int
    total: int


@dataclass
class ColouredTicket(Ticket):
    colour: str = "white"


def total_after(total, number):
    return (31 * total + number) % (1 << 61)


class Repeatable(Counters):
    """Is deterministic, so it also suits cluster version 8."""

    tickets: dict[int, Ticket]
    drawn: int = 0
    total: int = 0
    noise: bytes = b""
    """Its checksum is the last number. It makes a change as large as the caller wants."""

    def __init__(self):
        super().__init__()
        self.tickets = {}

    @command
    def draw(self, token: int, size: int, fate: str) -> tuple[int, int, int]:
        """Return the position, the number and the total of a new ticket."""
        self.noise = self.make_noise(size)
        number = crc32(self.noise)
        self.drawn, self.total = self.drawn + 1, total_after(self.total, number)
        self.store(token, number)
        self.meet(fate)
        return self.drawn, number, self.total

    @query
    def latest(self) -> tuple[int, int, int]:
        self.use_tables(QUERY)
        found = self.drawn, crc32(self.noise), self.total
        self.drawn = -1  # The node must not keep this.
        return found

    @query
    def ledger(self) -> list[tuple[int, int, int, int]]:
        return sorted((at, one.token, one.number, one.total) for at, one in self.all_tickets())

    def use_tables(self, kind):
        pass

    def make_noise(self, size, at: At = At.FILLED_IN):
        return random.Random(at.index).randbytes(size)

    def store(self, token, number):
        self.tickets[self.drawn] = Ticket(token, number, self.total)

    def all_tickets(self):
        return self.tickets.items()

    def meet(self, fate):
        if fate == "raises":
            raise KeptError


class Everywhere(Repeatable):
    __runs_on__ = "every-node"


class Chancy(Repeatable):
    def make_noise(self, size):
        return random.randbytes(size) + f"{time.time()} {next(_SERIALS)}".encode()

    def meet(self, fate):
        super().meet(fate)
        if fate == "overflows":
            self.due = 1 << 70


class Repaired(Chancy):
    """Has a changed command, and a new attribute."""

    bag: set[int]

    def __init__(self):
        super().__init__()
        self.bag = {random.randrange(256)}

    def make_noise(self, size):
        self.bag |= {random.randrange(256), random.randrange(256)}
        return super().make_noise(size) + bytes([self.bag.pop()])


class Tabled(Repaired):
    """Moves its tickets into a table, a few with each call, and changes the rows in place."""

    rows: Table[dict[int, Ticket]]
    queue: Table[int]
    """The last positions. It has a gap if an edition without it has led, or a listing is wrong."""
    numbers: Table[int]
    crates: Table[Crate]
    copies: tuple[dict[str, int], dict[str, Crate]]
    """The rows of those two tables, on which all calls try random operations."""

    def __init__(self):
        super().__init__()
        self.copies = {}, {}

    def use_tables(self, kind):
        expected, numbers, crates = predict(*self.copies, self.total, kind)
        wrong = first_difference(operate(self.numbers, self.crates, self.total, kind), expected)
        assert not wrong, wrong
        self.copies = numbers, crates

    def store(self, token, number):
        self.use_tables(COMMAND)
        self.queue[f"{self.drawn:08}"] = self.drawn
        if len(self.queue) > 3:
            assert self.queue.popitem()[1] == self.drawn - 3
        self.tickets[self.drawn] = self.make_ticket(token, number)
        for position in list(self.tickets)[:-2][:5]:
            row = self.rows.setdefault(str(random.randrange(20)), {})
            row[position] = self.tickets.pop(position)

    def make_ticket(self, token, number):
        return Ticket(token, number, self.total)

    def all_tickets(self):
        return [pair for row in (self.tickets, *self.rows.values()) for pair in row.items()]

    def meet(self, fate):
        if fate == "raises":
            raise TakenBackError
        super().meet(fate)


class Coloured(Tabled):
    """Has a new field, both in an attribute and in the rows."""

    tickets: dict[int, ColouredTicket]
    rows: Table[dict[int, ColouredTicket]]

    def make_ticket(self, token, number):
        return ColouredTicket(token, number, self.total, random.choice(["red", "blue"]))


EDITIONS = {
    kind.__name__: type("Counters", (kind,), {"__module__": __name__})
    for kind in (
        *(Counters, CountersEverywhere),
        *(Everywhere, Repeatable, Chancy, Repaired, Tabled, Coloured),
    )
}
"""Every class that the nodes can run. They all have one name, as the members of a cluster must."""
