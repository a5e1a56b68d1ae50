"""A node that lags serves a client's position, and one that has lost it refuses."""

from types import SimpleNamespace

import pytest

from huffleraft.core import ORIGIN, Entry, Log
from huffleraft.driver.history import History, Leadership, Position
from huffleraft.errors import NoLeader
from huffleraft.node.http.messages import Request
from huffleraft.node.http.position import PositionHeaders
from huffleraft.node.http.router import Router
from huffleraft.node.service.positions import Positions
from huffleraft.node.service.results import ApiOutcome
from tests.huffleraft.node.http.single_node import SingleNodeStore

pytestmark = pytest.mark.anyio

ROWS = (Leadership(2, 3, 0xA), Leadership(4, 7, 0xB))
STALE, WATCH = b"/v1/kv/k?consistency=stale", b"/v1/watch?after_index=0&timeout=0.001"


def node(committed, *, leader="n2", term=4, leaders_table=ROWS):
    """Return a node with 8 entries, whose table begins at the third."""
    terms = (1, 1, 2, 2, 2, 2, 4, 4)
    log = Log(
        ORIGIN, tuple(Entry(term=one, index=at, payload=b"") for at, one in enumerate(terms, 1))
    )
    server = SimpleNamespace(id="n1", leader=leader, current_term=term, log=log)
    history = History(committed, ROWS)
    return SimpleNamespace(history=history, leaders_table=leaders_table, server=server)


async def ask(own, position, target=b"/v1/kv/k", *, reaches=None, more=()):
    """Return the status, and whether the node had to catch up, which *reaches* that index."""
    store, reads = SingleNodeStore(), []

    async def catch_up(_timeout):
        reads.append(True)
        if reaches is None:
            raise NoLeader(1)
        own.history = History(reaches, ROWS)

    await store.set("k", b"")
    store.positions, store.catch_up = Positions(own), catch_up
    path, _, query = target.partition(b"?")
    headers = [
        (b"huffleraft-position", b",".join(b"%d-%016x-%d" % one for one in (position, *more)))
    ]
    request = Request("GET", path, query, headers, b"", keep_alive=True)
    return (await Router(store).answer(request)).status, bool(reads)


@pytest.mark.parametrize(
    "position",
    [(2, 0xA, 4), (2, 0, 4), (1, 0xC, 2), (2, 0xA, 6), (4, 0xB, 8), (4, 0xB, 99)],
    ids=["committed", "no token", "too old", "earlier term", "in the log", "only at the leader"],
)
async def test_a_follower_of_a_running_leader_needs_no_round_trip(position):
    assert await ask(node(5), position) == (200, False)


async def test_a_follower_that_has_missed_elections_judges_by_the_table_of_its_leader():
    own = node(5, term=7, leaders_table=(*ROWS, Leadership(6, 20, 0xC), Leadership(7, 30, 0xD)))
    present = [(4, 0xB, 19), (6, 0xC, 20), (6, 0, 29), (7, 0xD, 99)]
    for position in present:
        assert await ask(own, position) == (200, False)
        assert await ask(own, position, more=present) == (200, False)
    for lost in (4, 0xB, 20), (5, 0xE, 19), (6, 0xC, 30), (7, 0xE, 99), (8, 0xE, 99):
        assert await ask(own, lost) == (503, True)
        assert await ask(own, present[0], more=[lost]) == (503, True)


@pytest.mark.parametrize(
    "own, position, target",
    [
        (node(5, leader=None), (4, 0xB, 8), b"/v1/kv/k"),
        (node(5, term=5), (4, 0xB, 8), b"/v1/kv/k"),
        (node(5, leader="n1"), (4, 0xB, 9), b"/v1/kv/k"),
        (node(5), (4, 0xB, 8), WATCH),
    ],
    ids=["no leader", "nothing from the leader", "past the leader's log", "watch"],
)
async def test_a_node_that_cannot_tell_decides_after_it_has_caught_up(own, position, target):
    assert await ask(own, position, target) == (503, True)
    assert await ask(own, position, target, reaches=7) in ((412, True), (410, True))
    assert await ask(own, position, target, reaches=9) == (200, True)
    own.history = History(5, ROWS)


@pytest.mark.parametrize("target", [STALE, b"/livez", b"/v1/status"])
async def test_what_needs_no_leader_is_refused_only_for_a_certain_loss(target):
    assert await ask(node(5, leader=None), (6, 0xC, 20), target) == (200, False)
    assert await ask(node(5, leader=None), (4, 0xC, 20), target) == (412, False)


def test_a_follower_names_a_forwarded_write_only_if_it_knows_that_leadership():
    positions = Positions(node(5))
    assert positions.latest(4, term=4) == Position(2, 0xA, 4)
    assert positions.latest(20, term=4) == Position(4, 0xB, 20)
    for index, term in ((20, 5), (6, 4), (20, 0)):
        assert positions.latest(index, term) == Position(2, 0xA, 5)


def test_the_header_names_the_leadership_of_its_index_and_not_the_current_term():
    store = SingleNodeStore()
    store.positions = Positions(node(8))
    headers = PositionHeaders(store)
    for index, term, leadership in (
        (4, 2, 0),
        (6, 4, 0),
        (7, 4, 1),
        (20, 4, 1),
        (6, 4, 0),
        (8, 5, 1),
    ):
        row, named = ROWS[leadership], dict(headers.for_outcome(ApiOutcome(None, index, term)))
        assert named[b"Huffleraft-Position"] == b"%d-%016x-%d" % (row.term, row.token, index)
