"""The router, a client and a connection. The test plays the node's part on real pipes."""

import asyncio
import json
import os
from itertools import count
from random import Random

import pytest

from jepsen_lite import Refused, TargetError
from jepsen_lite.machine.proxy.links import Fate, Link
from jepsen_lite.targets.maelstrom import connection, pipes
from jepsen_lite.targets.maelstrom.client import Client, IndefiniteError, Result
from jepsen_lite.targets.maelstrom.mistakes import Mistakes
from jepsen_lite.targets.maelstrom.protocol import new_message
from jepsen_lite.targets.maelstrom.router import Router
from jepsen_lite.targets.maelstrom.services import new_services

pytestmark = pytest.mark.anyio

INIT = {"type": "init"}


class Network:
    """The node n0, which the test controls, and the node n1, which only receives."""

    def __init__(self):
        self.router = Router(["n0", "n1"], new_services(0), lambda: 0.0, Random(0))
        self.mistakes = Mistakes()
        self.connection = connection.Connection("n0", self.router, self.mistakes, count())
        self.at_n1 = asyncio.Queue()
        self.router.receivers["n1"] = lambda _, message: self.at_n1.put_nowait(message)
        self._stdin = open(self.connection.pipes.stdin, "rb", buffering=0, closefd=False)  # noqa: SIM115

    def print(self, line):
        os.write(self.connection.pipes.stdout, line)

    def send(self, dest, body, src="n0"):
        self.print(json.dumps({"src": src, "dest": dest, "body": body}).encode() + b"\n")

    async def receive(self):
        return json.loads(await asyncio.to_thread(self._stdin.readline))

    def from_n1(self, body):
        self.router.send("n1", new_message("n1", "n0", body))

    async def initialize(self):
        greeting = asyncio.create_task(self.connection.greet([INIT], 100))
        self.send((await self.receive())["src"], {"type": "init_ok", "in_reply_to": 1})
        await greeting

    async def respond(self, *bodies):
        """Start a read, let n0 respond with *bodies*, and return the read's task."""
        client = Client("n0", self.router, self.mistakes, lambda: True)
        result = Result("value", "an integer", lambda value: type(value) is int)
        reading = asyncio.create_task(client.request({"type": "read"}, result))
        request = await self.receive()
        for body in bodies:
            self.send(request["src"], body)
        return reading

    async def mistake(self):
        await self.mistakes.found.wait()
        with pytest.raises(TargetError) as raised:
            self.mistakes.raise_first(lambda node: f"the log of {node}")
        assert str(raised.value).endswith("The stderr of n0 ends with:\n    the log of n0")
        return str(raised.value)


@pytest.fixture
async def network():
    network = Network()
    yield network
    network.connection.pipes.close()


async def test_only_services_can_reach_a_node_before_it_has_responded_to_init(network):
    network.from_n1({"type": "early"})
    greeting = asyncio.create_task(network.connection.greet([INIT], 100))
    init = await network.receive()
    assert init == {"id": 0, "src": "c0", "dest": "n0", "body": {"type": "init", "msg_id": 1}}

    network.send("lin-kv", {"type": "write", "key": 1, "value": 1, "msg_id": 7})
    assert (await network.receive())["body"] == {"type": "write_ok", "in_reply_to": 7}

    network.send("c0", {"type": "init_ok", "in_reply_to": 1})
    await greeting
    assert (await network.receive())["body"] == {"type": "early"}
    assert network.router.sent == {"clients": 2, "servers": 3}


async def test_a_node_can_talk_to_its_peers_while_it_handles_init(network):
    network.from_n1({"type": "hello"})
    network.send("n1", {"type": "hello"})

    assert (await network.receive())["src"] == "n1"


async def test_a_body_reaches_another_node_unchanged(network):
    body = b'{"z": 1.0, "a": 123456789012345678901234567890}'
    network.print(b'\n{"src": "n0", "dest": "n1", "body": ' + body[:9])
    network.print(body[9:] + b"}\r\n")

    assert bytes((await network.at_n1.get()).body) == body


async def test_a_message_larger_than_a_pipe_arrives_whole(network):
    await network.initialize()
    network.from_n1({"text": "x" * 70_000})

    assert (await network.receive())["body"] == {"text": "x" * 70_000}


async def test_a_cut_drops_a_message_even_if_it_names_another_source(network):
    router, link = network.router, Link("n0", "n1")
    client = router.new_client(lambda *_: None)
    await router.cut([link])
    router.send("n0", new_message(client, "n1", {"number": 1}))
    report = await router.heal({link: Fate.DELIVER})
    router.send("n0", new_message(client, "n1", {"number": 2}))

    assert (await network.at_n1.get()).fields() == {"number": 2}
    assert report.of(link).packets_dropped == 1


async def test_a_lossy_link_drops_some_messages_and_a_slow_one_is_overtaken(network):
    router, link = network.router, Link("n0", "n1")
    await router.delay({link: 1000})
    router.send("n0", new_message("n0", "n1", {"type": "slow"}))
    await router.delay({link: 0})
    await router.lose({link: 0.25})
    for _ in range(200):
        router.send("n0", new_message("n0", "n1", {"type": "fast"}))
    dropped = (await router.report()).of(link).packets_dropped

    assert 30 < dropped < 70
    assert (await network.at_n1.get()).fields() == {"type": "fast"}
    assert network.at_n1.qsize() == 200 - dropped - 1


async def test_a_client_ignores_other_messages_and_additional_fields(network):
    response = {"type": "read_ok", "in_reply_to": 1, "value": 5, "more": 1}

    assert await (await network.respond({"type": "gossip"}, response, response)) == 5
    assert not network.mistakes.found.is_set()


@pytest.mark.parametrize(
    "code, expected",
    [
        *((code, Refused) for code in (1, 10, 11, 12, 14, 20, 21, 22, 30)),
        *((code, IndefiniteError) for code in (0, 13, 1000)),
    ],
)
async def test_which_errors_are_definite(network, code, expected):
    reading = await network.respond({"type": "error", "code": code, "in_reply_to": 1})

    with pytest.raises(expected, match=f"error {code} "):
        await reading


@pytest.mark.parametrize(
    "body, problem",
    [
        ({"type": "read_ok", "value": 1}, "in_reply_to must be the request's msg_id, 1"),
        ({"type": "read_ok", "value": 1, "in_reply_to": "1"}, "in_reply_to must be"),
        ({"type": "read", "in_reply_to": 1}, 'type must be "read_ok" or "error"'),
        ({"type": "read_ok", "in_reply_to": 1}, 'field "value" must be an integer'),
        ({"type": "read_ok", "in_reply_to": 1, "value": "1"}, 'field "value" must be an integer'),
        ({"type": "error", "in_reply_to": 1, "code": "11"}, "code must be an integer"),
    ],
)
async def test_a_malformed_response_is_quoted(network, body, problem):
    reading = await network.respond(body)
    message = await network.mistake()
    reading.cancel()

    assert problem in message
    assert json.dumps(body) in message


@pytest.mark.parametrize(
    "line, problem",
    [
        (b"got here", "Print other output to stderr"),
        (b"42", "Print other output to stderr"),
        (b"\xff\x1b[2J", "\\x1b[2J"),
        (b"a\tb", "a   b"),
        (b"{", "must be one JSON object"),
        (b'{"src": "n0", "body": {}}', "missing required field `dest`"),
        (b'{"src": null, "dest": "n1", "body": {}}', "got `null`"),
        (b'{"src": "", "dest": "n1", "body": {}}', "Its src, '', is not a node"),
        (b'{"src": "n0", "dest": "n2", "body": {}}', "Its dest, 'n2', is not a node"),
        (b'{"src": "n0", "dest": "lin-kv", "body": "{}"}', "body must be a JSON object"),
    ],
)
async def test_a_line_that_is_not_a_message_is_explained(network, line, problem):
    network.print(line + b"\n")

    assert problem in await network.mistake()


async def test_a_huge_line_is_a_mistake(network, monkeypatch):
    monkeypatch.setattr(pipes, "LINE_BYTES_MAX", 1000)
    network.print(b"x" * 1001)

    assert "without a newline" in await network.mistake()


async def test_a_flood_is_a_mistake(network, monkeypatch):
    monkeypatch.setattr(connection, "FLOOD_RATE", 0)
    monkeypatch.setattr(connection, "FLOOD_BURST", 10)
    for _ in range(12):
        network.send("n1", {"type": "again"})

    assert "is flooding the network" in await network.mistake()


@pytest.mark.parametrize("is_paused", [False, True])
async def test_a_backlog_is_a_mistake_unless_the_node_is_paused(network, monkeypatch, is_paused):
    await network.initialize()
    monkeypatch.setattr(pipes, "BACKLOG_BYTES_MAX", 1000)
    network.connection.is_paused = is_paused
    for _ in range(3):
        network.from_n1({"text": "x" * 1_100_000})
    await asyncio.sleep(0)

    assert network.mistakes.found.is_set() != is_paused


async def test_a_node_that_stops_reading_is_a_mistake(network):
    def wait(seconds):
        for _ in range(seconds):
            network.connection.check_reading(1, limit=5)

    await network.initialize()
    wait(10)
    for _ in range(3):
        network.from_n1({})
    await asyncio.sleep(0)
    for _ in range(2):
        wait(4)
        await network.receive()
    assert not network.mistakes.found.is_set()

    wait(6)
    assert "has not read its stdin for 5 s" in await network.mistake()


async def test_a_response_that_appears_when_stdin_closes_was_not_flushed(network, monkeypatch):
    monkeypatch.setattr(connection, "EXIT_SECONDS", 100)
    greeting = asyncio.create_task(network.connection.greet([INIT], 0.01))
    await network.receive()
    assert await asyncio.to_thread(os.read, network.connection.pipes.stdin, 1) == b""
    network.send("c0", {"type": "init_ok", "in_reply_to": 1})
    await greeting

    assert "only after its stdin was closed.\nFlush stdout" in await network.mistake()


async def test_a_response_without_a_newline_is_quoted(network, monkeypatch):
    monkeypatch.setattr(connection, "EXIT_SECONDS", 0.01)
    network.print(b'{"unfinished": 1}')
    await network.connection.greet([INIT], 0.01)

    assert '{"unfinished": 1}\nEach message must end with a newline' in await network.mistake()
