"""Leadership transfer over HTTP: its target, its error codes, and forwarding to the leader."""

from __future__ import annotations

import pytest

from huffleraft import errors
from huffleraft.node.wire import Member
from tests.huffleraft.node.http.router_client import Node
from tests.huffleraft.node.http.single_node import SingleNodeStore

pytestmark = pytest.mark.anyio

ROUTE = "/v1/leader/transfer"


@pytest.fixture
def node() -> Node:
    """The leader n1 of a cluster of n1 and n2."""
    made = Node()
    made.store.membership.members["n2"] = Member("n2", "127.0.0.1:2", "voter")
    return made


@pytest.mark.parametrize("body", [b'{"to": "n2"}', b'{"to": null}', b"{}", b""])
async def test_leadership_goes_to_the_named_node_or_else_to_any_voter(
    node: Node, body: bytes
) -> None:
    response = await node.ask("POST", ROUTE, body)

    assert response.status == 200
    assert response.json == {"leader": "n2", "term": 3}
    assert {"Huffleraft-Node", "Huffleraft-Term", "Huffleraft-Index"} <= set(response.headers)


async def test_a_transfer_to_a_named_node_can_be_repeated(node: Node) -> None:
    for _ in range(2):
        response = await node.ask("POST", ROUTE, b'{"to": "n2"}')
        assert (response.status, response.json["leader"]) == (200, "n2")


async def test_a_follower_redirects_or_forwards_the_request() -> None:
    node = Node()
    node.store.error = errors.NotLeader("n3", "10.0.0.3:7000")
    response = await node.ask("POST", ROUTE + "?timeout=1", b'{"to": "n2"}')
    assert (response.status, response.code) == (307, "not-leader")
    assert response.headers["Location"] == f"http://10.0.0.3:7000{ROUTE}?timeout=1"

    leader = node.store.leader = SingleNodeStore("n3", term=7)
    leader.membership.members["n2"] = Member("n2", "127.0.0.1:2", "voter")
    response = await node.ask("POST", ROUTE + "?timeout=1&leader=forward", b'{"to": "n2"}')
    assert response.json == {"leader": "n2", "term": 7}
    assert leader.timeouts[-1] == 1.0


@pytest.mark.parametrize(
    "error, status, code, definite, retry_after_ms",
    [
        (
            errors.TransferRefused("n2 lacks too much of the log"),
            409,
            "transfer-refused",
            True,
            None,
        ),
        (errors.TransferPending(50), 503, "transfer-pending", True, 50),
        (errors.ChangePending(250), 503, "change-pending", True, 250),
        (errors.NoLeader(300), 503, "no-leader", True, 300),
        (errors.TransferUndecided("n2 was told"), 504, "transfer-undecided", False, None),
    ],
)
async def test_a_transfer_error_has_a_code_and_reports_whether_it_is_definite(
    node: Node,
    error: errors.HuffleraftError,
    status: int,
    code: str,
    definite: bool,
    retry_after_ms: int | None,
) -> None:
    node.store.error = error

    response = await node.ask("POST", ROUTE, b"")

    assert (response.status, response.code, response.json["definite"]) == (status, code, definite)
    assert response.json.get("retry_after_ms") == retry_after_ms
    assert response.json["detail"] == str(error)


async def test_a_write_during_a_transfer_is_definitely_refused(node: Node) -> None:
    node.store.error = errors.TransferPending(50)

    response = await node.ask("PUT", "/v1/kv/a", b"1")

    assert (response.status, response.code, response.json["definite"]) == (
        503,
        "transfer-pending",
        True,
    )
    assert response.json["retry_after_ms"] == 50


@pytest.mark.parametrize(
    "body, message",
    [
        (b"[]", 'the body is not {"to": "ID"}'),
        (b'{"to": 1}', "$.to"),
        (b'{"to": ""}', "'' is not a node id"),
        (b'{"to": "n/2"}', "'n/2' is not a node id"),
        (b'{"to": "n2\\n"}', "is not a node id"),
        (b'{"to": "n2", "force": true}', "`force`"),
        (b'{"to": "n2"', "truncated"),
        (b"\xff", 'the body is not {"to": "ID"}'),
        (b"[" * 5_000, 'the body is not {"to": "ID"}'),
        (b"[" * 100_000, "more than 8,192 JSON values"),
    ],
)
async def test_an_invalid_body_is_refused_before_it_reaches_the_store(
    node: Node, body: bytes, message: str
) -> None:
    response = await node.ask("POST", ROUTE, body)

    assert (response.status, response.code) == (400, "bad-request")
    assert message in response.json["detail"]
    assert node.store.timeouts == []


@pytest.mark.parametrize("query", ["force=true", "leader=follow", "timeout=0", "to=n2"])
async def test_an_invalid_option_is_refused(node: Node, query: str) -> None:
    response = await node.ask("POST", f"{ROUTE}?{query}", b"")

    assert (response.status, response.code) == (400, "bad-request")
    assert node.store.timeouts == []
