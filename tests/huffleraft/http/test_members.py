"""Members over HTTP: read, let in one step at a time, and removed."""

import json
from typing import Any

import pytest

from huffleraft import errors
from huffleraft.service.results import Member
from tests.huffleraft.http.router_client import Node
from tests.huffleraft.http.single_node import SingleNodeStore

pytestmark = pytest.mark.anyio

HERE = "127.0.0.1:2"


def request(address: str = HERE, **more: Any) -> bytes:
    return json.dumps({"address": address, **more}).encode()


@pytest.fixture
def node() -> Node:
    """A node to which n2 may be added."""
    node = Node()
    node.store.membership.newcomers[HERE] = "n2"
    return node


async def test_the_members_are_told_as_this_node_knows_them(node: Node) -> None:
    await node.ask("POST", "/v1/members", request())
    told = await node.ask("GET", "/v1/members")
    assert (told.status, told.headers["Content-Type"]) == (200, "application/json")
    assert told.json == {
        "cluster_id": "c",
        "leader": "n1",
        "index": 2,
        "joint": False,
        "level": 1,
        "members": [
            {"id": "n1", "address": "127.0.0.1:1", "standing": "voter"},
            {"id": "n2", "address": HERE, "standing": "learner"},
        ],
    }


async def test_the_same_request_again_and_again_ends_in_200(node: Node) -> None:
    node.store.membership.steps = 2
    answers = [await node.ask("POST", "/v1/members", request()) for _ in range(4)]
    assert [one.status for one in answers] == [202, 202, 200, 200]
    learner = {"id": "n2", "address": HERE, "standing": "learner", "index": 2}
    assert answers[0].json == learner | {"retry_after_ms": 200}
    assert answers[3].json == {"id": "n2", "address": HERE, "standing": "voter", "index": 3}
    assert answers[3].headers["Huffleraft-Index"] == "3"


async def test_who_asked_to_listen_is_what_it_asked_to_be_at_once(node: Node) -> None:
    for _ in range(2):
        told = await node.ask("POST", "/v1/members", request(learner=True))
        assert (told.status, told.json["standing"]) == (200, "learner")
        assert "retry_after_ms" not in told.json


async def test_the_name_that_is_expected_is_passed_on(node: Node) -> None:
    refused = await node.ask("POST", "/v1/members", request(id="n9"))
    assert (refused.status, refused.code) == (409, "member-refused")
    assert (await node.ask("POST", "/v1/members", request(id="n2"))).status == 202


async def test_a_removal_may_be_said_again(node: Node) -> None:
    await node.ask("POST", "/v1/members", request())
    for _ in range(2):
        told = await node.ask("DELETE", "/v1/members/n2")
        assert (told.status, told.json) == (200, {"id": "n2", "index": 3})
    assert (await node.ask("POST", "/v1/members", request())).code == "member-refused"


async def test_several_are_changed_in_one(node: Node) -> None:
    node.store.membership.members["n3"] = Member("n3", "127.0.0.1:3", "learner")
    asked = {"add": [{"address": HERE, "id": "n2"}], "promote": ["n3"], "remove": ["n1"]}
    first, second, third = [
        await node.ask("POST", "/v1/members", json.dumps({**asked, "force": force}).encode())
        for force in (False, False, True)
    ]
    learners = [
        {"id": "n2", "address": HERE, "standing": "learner"},
        {"id": "n3", "address": "127.0.0.1:3", "standing": "learner"},
    ]
    voters = [{**one, "standing": "voter"} for one in learners]
    assert first.status == 202
    assert first.json == {"members": learners, "removed": [], "index": 2, "retry_after_ms": 200}
    assert second.status == 200
    assert second.json == {"members": voters, "removed": ["n1"], "index": 5}
    assert third.json["members"] == voters
    assert node.store.membership.forced == [False, False, True]


async def test_a_change_of_several_is_refused_whole_where_one_is_no_member(node: Node) -> None:
    told = await node.ask("POST", "/v1/members", b'{"remove": ["n1"], "promote": ["n7"]}')
    assert (told.status, told.code) == (404, "no-such-member")
    assert "n7" in told.json["detail"]
    assert list(node.store.membership.members) == ["n1"]


async def test_who_was_never_a_member_is_not_found(node: Node) -> None:
    told = await node.ask("DELETE", "/v1/members/n7")
    assert (told.status, told.code, told.json["definite"]) == (404, "no-such-member", True)
    assert "n7" in told.json["detail"]


async def test_force_is_passed_on_where_it_is_said(node: Node) -> None:
    for query in ("", "?force=false", "?force=true"):
        await node.ask("DELETE", "/v1/members/n1" + query)
    assert node.store.membership.forced == [False, False, True]


async def test_a_timeout_is_passed_on(node: Node) -> None:
    await node.ask("POST", "/v1/members?timeout=2", request())
    await node.ask("DELETE", "/v1/members/n2?timeout=0.5&force=true")
    assert node.store.asked == [2.0, 0.5]


@pytest.mark.parametrize("method, target", [("POST", "/v1/members"), ("DELETE", "/v1/members/n2")])
async def test_a_node_that_does_not_lead_says_who_does_or_forwards(
    node: Node, method: str, target: str
) -> None:
    node.store.instead = errors.NotLeader("n3", "10.0.0.3:7000")
    told = await node.ask(method, target + "?timeout=1", request())
    assert (told.status, told.code) == (307, "not-leader")
    assert told.headers["Location"] == f"http://10.0.0.3:7000{target}?timeout=1"

    leader = node.store.leader = SingleNodeStore("n3", term=7)
    leader.membership.newcomers[HERE] = "n2"
    await leader.membership.join(HERE)
    told = await node.ask(method, target + "?timeout=1&leader=forward", request())
    assert told.status == 200
    assert (told.headers["Huffleraft-Node"], told.headers["Huffleraft-Term"]) == ("n1", "7")
    assert leader.asked[-1] == 1.0
    assert node.store.membership.index == 1


@pytest.mark.parametrize(
    "error, status, code, definite, retry_after_ms",
    [
        (errors.ChangePending(250), 503, "change-pending", True, 250),
        (errors.MemberRefused("n2 has lost its disk"), 409, "member-refused", True, None),
        (errors.MemberRemoved("n2"), 409, "member-removed", True, None),
        (errors.QuorumAtRisk("n1 would be alone"), 409, "quorum-at-risk", True, None),
        (errors.MemberUnreachable(HERE, "refused"), 503, "member-unreachable", True, 500),
        (errors.NoLeader(300), 503, "no-leader", True, 300),
        (errors.OutcomeUnknown("it was not done in time"), 504, "outcome-unknown", False, None),
    ],
)
@pytest.mark.parametrize("method, target", [("POST", "/v1/members"), ("DELETE", "/v1/members/n2")])
async def test_what_a_change_meets_is_told_by_code_and_whether_it_is_definite(
    node: Node,
    method: str,
    target: str,
    error: errors.HuffleraftError,
    status: int,
    code: str,
    definite: bool,
    retry_after_ms: int | None,
) -> None:
    node.store.instead = error
    told = await node.ask(method, target, request())
    assert (told.status, told.code, told.json["definite"]) == (status, code, definite)
    assert told.json.get("retry_after_ms") == retry_after_ms
    assert ("Retry-After" in told.headers) is (retry_after_ms is not None)
    assert told.json["detail"] == str(error)


@pytest.mark.long
@pytest.mark.parametrize(
    "body, words",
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
async def test_a_body_that_is_no_change_is_refused_and_nobody_is_called(
    node: Node, body: bytes, words: str
) -> None:
    told = await node.ask("POST", "/v1/members", body)
    assert (told.status, told.code) == (400, "bad-request")
    assert words in told.json["detail"]
    assert len(told.json["detail"]) < 600
    assert node.store.asked == []


@pytest.mark.parametrize("name", ["n%2b", "n%0A", "n" * 65, "%C3%A4", "n 2"])
async def test_a_removal_of_what_is_no_name_is_refused(node: Node, name: str) -> None:
    told = await node.ask("DELETE", f"/v1/members/{name}")
    assert (told.status, told.code) == (400, "bad-request")
    assert "is not a node id" in told.json["detail"]
    assert node.store.asked == []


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
async def test_an_option_that_is_not_understood_is_refused(
    node: Node, method: str, target: str
) -> None:
    told = await node.ask(method, target, request())
    assert (told.status, told.code) == (400, "bad-request")
    assert node.store.asked == []


async def test_head_reads_the_members_and_never_changes_them() -> None:
    node = Node()
    node.store.membership.members["n2"] = Member("n2", "127.0.0.1:2", "voter")

    assert (await node.ask("HEAD", "/v1/members", b'{"remove": ["n2"]}')).status == 200
    assert "n2" in node.store.membership.members
