"""Members are listed, added one step at a time, and removed over HTTP."""

import json
from typing import Any

import pytest

from huffleraft import errors
from huffleraft.node.wire import Member
from tests.huffleraft.node.http.router_client import Node
from tests.huffleraft.node.http.single_node import SingleNodeStore

pytestmark = pytest.mark.anyio

NEW_ADDRESS = "127.0.0.1:2"


def request(address: str = NEW_ADDRESS, **more: Any) -> bytes:
    return json.dumps({"address": address, **more}).encode()


@pytest.fixture
def node() -> Node:
    """A node to which n2 may be added."""
    node = Node()
    node.store.membership.reachable[NEW_ADDRESS] = "n2"
    return node


async def test_the_members_are_listed_as_this_node_knows_them(node: Node) -> None:
    await node.ask("POST", "/v1/members", request())
    response = await node.ask("GET", "/v1/members")
    assert (response.status, response.headers["Content-Type"]) == (200, "application/json")
    assert response.json == {
        "cluster_id": "c",
        "leader": "n1",
        "index": 2,
        "joint": False,
        "level": 1,
        "members": [
            {"id": "n1", "address": "127.0.0.1:1", "standing": "voter"},
            {"id": "n2", "address": NEW_ADDRESS, "standing": "learner"},
        ],
    }


async def test_a_repeated_join_request_eventually_returns_200(node: Node) -> None:
    node.store.membership.steps = 2
    responses = [await node.ask("POST", "/v1/members", request()) for _ in range(4)]
    assert [one.status for one in responses] == [202, 202, 200, 200]
    learner = {"id": "n2", "address": NEW_ADDRESS, "standing": "learner", "index": 2}
    assert responses[0].json == learner | {"retry_after_ms": 200}
    assert responses[3].json == {
        "id": "n2",
        "address": NEW_ADDRESS,
        "standing": "voter",
        "index": 3,
    }
    assert responses[3].headers["Huffleraft-Index"] == "3"


async def test_a_request_to_join_as_a_learner_is_done_at_once(node: Node) -> None:
    for _ in range(2):
        response = await node.ask("POST", "/v1/members", request(learner=True))
        assert (response.status, response.json["standing"]) == (200, "learner")
        assert "retry_after_ms" not in response.json


async def test_the_expected_node_id_is_passed_on(node: Node) -> None:
    refused = await node.ask("POST", "/v1/members", request(id="n9"))
    assert (refused.status, refused.code) == (409, "member-refused")
    assert (await node.ask("POST", "/v1/members", request(id="n2"))).status == 202


async def test_a_removal_can_be_repeated(node: Node) -> None:
    await node.ask("POST", "/v1/members", request())
    for _ in range(2):
        response = await node.ask("DELETE", "/v1/members/n2")
        assert (response.status, response.json) == (200, {"id": "n2", "index": 3})
    assert (await node.ask("POST", "/v1/members", request())).code == "member-refused"


async def test_several_members_are_changed_in_one_request(node: Node) -> None:
    node.store.membership.members["n3"] = Member("n3", "127.0.0.1:3", "learner")
    change = {"add": [{"address": NEW_ADDRESS, "id": "n2"}], "promote": ["n3"], "remove": ["n1"]}
    first, second, third = [
        await node.ask("POST", "/v1/members", json.dumps({**change, "force": force}).encode())
        for force in (False, False, True)
    ]
    learners = [
        {"id": "n2", "address": NEW_ADDRESS, "standing": "learner"},
        {"id": "n3", "address": "127.0.0.1:3", "standing": "learner"},
    ]
    voters = [{**one, "standing": "voter"} for one in learners]
    assert first.status == 202
    assert first.json == {"members": learners, "removed": [], "index": 2, "retry_after_ms": 200}
    assert second.status == 200
    assert second.json == {"members": voters, "removed": ["n1"], "index": 5}
    assert third.json["members"] == voters
    assert node.store.membership.forced == [False, False, True]


async def test_a_change_is_refused_completely_if_it_names_an_unknown_member(node: Node) -> None:
    response = await node.ask("POST", "/v1/members", b'{"remove": ["n1"], "promote": ["n7"]}')
    assert (response.status, response.code) == (404, "no-such-member")
    assert "n7" in response.json["detail"]
    assert list(node.store.membership.members) == ["n1"]


async def test_the_removal_of_an_unknown_member_gets_404(node: Node) -> None:
    response = await node.ask("DELETE", "/v1/members/n7")
    assert (response.status, response.code, response.json["definite"]) == (
        404,
        "no-such-member",
        True,
    )
    assert "n7" in response.json["detail"]


async def test_force_is_passed_on(node: Node) -> None:
    for query in ("", "?force=false", "?force=true"):
        await node.ask("DELETE", "/v1/members/n1" + query)
    assert node.store.membership.forced == [False, False, True]


async def test_a_timeout_is_passed_on(node: Node) -> None:
    await node.ask("POST", "/v1/members?timeout=2", request())
    await node.ask("DELETE", "/v1/members/n2?timeout=0.5&force=true")
    assert node.store.timeouts == [2.0, 0.5]


@pytest.mark.parametrize("method, target", [("POST", "/v1/members"), ("DELETE", "/v1/members/n2")])
async def test_a_follower_redirects_or_forwards_a_change(
    node: Node, method: str, target: str
) -> None:
    node.store.error = errors.NotLeader("n3", "10.0.0.3:7000")
    response = await node.ask(method, target + "?timeout=1", request())
    assert (response.status, response.code) == (307, "not-leader")
    assert response.headers["Location"] == f"http://10.0.0.3:7000{target}?timeout=1"

    leader = node.store.leader = SingleNodeStore("n3", term=7)
    leader.membership.reachable[NEW_ADDRESS] = "n2"
    await leader.membership.join(NEW_ADDRESS)
    response = await node.ask(method, target + "?timeout=1&leader=forward", request())
    assert response.status == 200
    assert (response.headers["Huffleraft-Node"], response.headers["Huffleraft-Term"]) == ("n1", "7")
    assert leader.timeouts[-1] == 1.0
    assert node.store.membership.index == 1


@pytest.mark.parametrize(
    "error, status, code, definite, retry_after_ms",
    [
        (errors.ChangePending(250), 503, "change-pending", True, 250),
        (errors.MemberRefused("n2 has lost its disk"), 409, "member-refused", True, None),
        (errors.MemberRemoved("n2"), 409, "member-removed", True, None),
        (errors.QuorumAtRisk("n1 would be alone"), 409, "quorum-at-risk", True, None),
        (errors.MemberUnreachable(NEW_ADDRESS, "refused"), 503, "member-unreachable", True, 500),
        (errors.NoLeader(300), 503, "no-leader", True, 300),
        (errors.OutcomeUnknown("it was not done in time"), 504, "outcome-unknown", False, None),
    ],
)
@pytest.mark.parametrize("method, target", [("POST", "/v1/members"), ("DELETE", "/v1/members/n2")])
async def test_a_membership_error_has_a_code_and_reports_whether_it_is_definite(
    node: Node,
    method: str,
    target: str,
    error: errors.HuffleraftError,
    status: int,
    code: str,
    definite: bool,
    retry_after_ms: int | None,
) -> None:
    node.store.error = error
    response = await node.ask(method, target, request())
    assert (response.status, response.code, response.json["definite"]) == (status, code, definite)
    assert response.json.get("retry_after_ms") == retry_after_ms
    assert ("Retry-After" in response.headers) is (retry_after_ms is not None)
    assert response.json["detail"] == str(error)


@pytest.mark.long
@pytest.mark.parametrize(
    "body, message",
    [
        (b"", 'the body is not {"address": "HOST:PORT"}'),
        (b"[]", 'the body is not {"address": "HOST:PORT"}'),
        (b"{}", "it requests no change"),
        (b'{"address": 1}', "$.address"),
        (b'{"address": "127.0.0.1:2"', "truncated"),
        (b"\xff", 'the body is not {"address": "HOST:PORT"}'),
        (b"[" * 5_000, 'the body is not {"address": "HOST:PORT"}'),
        (request(more=1), "`more`"),
        (b'{"add": []}', "it requests no change"),
        (b'{"force": true}', "it requests no change"),
        (b'{"add": [{"id": "n2"}]}', "`address`"),
        (b'{"add": [{"address": "0.0.0.0:2"}]}', "it is a wildcard"),
        (b'{"promote": ["n/2"]}', "'n/2' is not a node id"),
        (b'{"remove": ["n2", ""]}', "'' is not a node id"),
        (b'{"remove": "n2"}', "$.remove"),
        (request(remove=["n1"]), "`remove`"),
        (request(learner="yes"), "$.learner"),
        (request(learner=None), "$.learner"),
        (request(id=7), "$.id"),
        (request(id=""), "'' is not a node id"),
        (request(id="n/2"), "'n/2' is not a node id"),
        (request(id="n2\n"), "'n2\\n' is not a node id"),
        (request(id="n" * 65), "is not a node id"),
        (request("127.0.0.1"), "'127.0.0.1' is not an address: expected HOST:PORT"),
        (request(":2"), "':2' is not an address"),
        (request("a b:2"), "'a b:2' is not an address"),
        (request("http://a:2"), "'http://a:2' is not an address"),
        (request("0.0.0.0:2"), "0.0.0.0:2 cannot be advertised: it is a wildcard"),
        (request("[::]:2"), "[::]:2 cannot be advertised: it is a wildcard"),
        (request("127.0.0.1:0"), "port 0 is not valid here"),
        (request("127.0.0.1:65536"), "with a port from 0 to 65535"),
        (request("127.0.0.1:" + "9" * 5_000), "$.address"),
        (request("a" * 300 + ":2"), "$.address"),
    ],
)
async def test_an_invalid_body_is_refused_before_it_reaches_the_store(
    node: Node, body: bytes, message: str
) -> None:
    response = await node.ask("POST", "/v1/members", body)
    assert (response.status, response.code) == (400, "bad-request")
    assert message in response.json["detail"]
    assert len(response.json["detail"]) < 600
    assert node.store.timeouts == []


@pytest.mark.parametrize("name", ["n%2b", "n%0A", "n" * 65, "%C3%A4", "n 2"])
async def test_the_removal_of_an_invalid_node_id_is_refused(node: Node, name: str) -> None:
    response = await node.ask("DELETE", f"/v1/members/{name}")
    assert (response.status, response.code) == (400, "bad-request")
    assert "is not a node id" in response.json["detail"]
    assert node.store.timeouts == []


@pytest.mark.parametrize(
    "method, target",
    [
        ("POST", "/v1/members?force=true"),
        ("POST", "/v1/members?leader=follow"),
        ("POST", "/v1/members?timeout=0"),
        ("DELETE", "/v1/members/n1?force=yes"),
        ("DELETE", "/v1/members/n1?force"),
        ("DELETE", "/v1/members/n1?forced=true"),
        ("DELETE", "/v1/members/n1?timeout=301"),
    ],
)
async def test_an_invalid_option_is_refused(node: Node, method: str, target: str) -> None:
    response = await node.ask(method, target, request())
    assert (response.status, response.code) == (400, "bad-request")
    assert node.store.timeouts == []


async def test_head_reads_the_members_and_never_changes_them() -> None:
    node = Node()
    node.store.membership.members["n2"] = Member("n2", "127.0.0.1:2", "voter")

    assert (await node.ask("HEAD", "/v1/members", b'{"remove": ["n2"]}')).status == 200
    assert "n2" in node.store.membership.members
