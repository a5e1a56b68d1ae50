"""Conditional reads and writes, as in RFC 9110, section 13."""

import pytest

from huffleraft.node.http.messages import Request
from tests.huffleraft.node.http.router_client import Node

pytestmark = pytest.mark.anyio

LAST = '"2"'


@pytest.fixture
async def node() -> Node:
    """A node whose key `a` has the value `two`, and was last changed at index 2."""
    node = Node()
    await node.ask("PUT", "/v1/kv/a", b"one")
    await node.ask("PUT", "/v1/kv/a", b"two")
    return node


@pytest.mark.long
@pytest.mark.parametrize("method", ["GET", "HEAD"])
@pytest.mark.parametrize(
    "headers, status",
    [
        ({"If-None-Match": LAST}, 304),
        ({"If-None-Match": 'W/"2"'}, 304),
        ({"If-None-Match": '"1", "2"'}, 304),
        ({"If-None-Match": "*"}, 304),
        ({"If-None-Match": '"1"'}, 200),
        ({"If-None-Match": '"22"'}, 200),
        ({"If-None-Match": "2"}, 200),  # not an entity tag, so it matches nothing
        ({"If-Match": LAST}, 200),
        ({"If-Match": '"1","2"'}, 200),
        ({"If-Match": "*"}, 200),
        ({"If-Match": '"1"'}, 412),
        ({"If-Match": 'W/"2"'}, 412),  # strong comparison
        ({"If-Match": "2"}, 412),
        # The order of evaluation, section 13.2.2.
        ({"If-Match": '"1"', "If-None-Match": LAST}, 412),
        ({"If-Match": LAST, "If-None-Match": LAST}, 304),
        ({"If-Match": LAST, "If-None-Match": '"1"'}, 200),
        # Dates and ranges are ignored.
        ({"If-Modified-Since": "Sat, 29 Oct 2094 19:43:31 GMT"}, 200),
        ({"If-Unmodified-Since": "Sat, 29 Oct 1994 19:43:31 GMT"}, 200),
        ({"Range": "bytes=0-0", "If-Range": LAST}, 200),
    ],
)
async def test_a_read_honors_its_preconditions(
    node: Node, method: str, headers: dict[str, str], status: int
) -> None:
    response = await node.ask(method, "/v1/kv/a", headers=headers)
    assert response.status == status
    assert (response.headers["ETag"], response.headers["Huffleraft-Version"]) == (LAST, "2")
    if status == 200:
        assert response.body == b"two"
    elif status == 304:
        assert response.body == b""
        assert "Content-Type" not in response.headers
    else:
        assert response.code == "precondition-failed"
        assert LAST in response.json["detail"]


async def test_conditions_on_several_lines_form_one_list(node: Node) -> None:
    for name, status in (("If-None-Match", 304), ("If-Match", 200)):
        lines = tuple((name.lower().encode(), tag) for tag in (b'"1"', LAST.encode(), b'"3"'))
        response = await node.router.answer(Request("GET", b"/v1/kv/a", b"", lines, b"", True))
        assert response.status == status


@pytest.mark.parametrize("name", ["If-Match", "If-None-Match"])
async def test_a_precondition_is_ignored_if_the_request_fails_anyway(node: Node, name: str) -> None:
    for target, status in (("/v1/kv/b", 404), ("/v1/nothing", 404), ("/v1/kv/a?timeout=0", 400)):
        assert (await node.ask("GET", target, headers={name: "*"})).status == status


async def test_a_resource_without_an_etag_matches_no_tag(node: Node) -> None:
    for target in ("/v1/status", "/v1/kv", "/metrics"):
        assert (await node.ask("GET", target, headers={"If-None-Match": LAST})).status == 200
        assert (await node.ask("GET", target, headers={"If-Match": LAST})).status == 412


@pytest.mark.parametrize(
    "method, target, name",
    [
        *(("PUT", "/v1/kv/a", name) for name in ("If-None-Match", "Content-Range")),
        *(("DELETE", "/v1/kv/a", name) for name in ("If-None-Match", "Content-Range")),
        *(
            (method, target, name)
            for method, target in (
                ("POST", "/v1/cas/a"),
                ("POST", "/v1/sessions"),
                ("POST", "/v1/members"),
                ("DELETE", "/v1/members/n1"),
                ("POST", "/v1/leader/transfer"),
            )
            for name in ("If-Match", "If-None-Match", "Content-Range")
        ),
    ],
)
async def test_an_unsupported_condition_on_a_write_is_refused_and_named(
    node: Node, method: str, target: str, name: str
) -> None:
    response = await node.ask(method, target, b"{}", {name: LAST})
    assert (response.status, response.code) == (400, "bad-request")
    assert name in response.json["detail"]
    assert node.store.applied == 2


@pytest.mark.parametrize("method", ["PUT", "DELETE"])
@pytest.mark.parametrize(
    "match, holds",
    [
        (LAST, True),
        ("*", True),
        ('"1", "2"', True),
        ('"1"', False),
        ('W/"2"', False),  # strong comparison
        ("2", False),
        ('"of another server"', False),
    ],
)
async def test_a_write_with_if_match_applies_only_to_the_version_that_its_client_has_seen(
    node: Node, method: str, match: str, holds: bool
) -> None:
    response = await node.ask(method, "/v1/kv/a", b"3", {"If-Match": match})
    now = await node.ask("GET", "/v1/kv/a")
    if holds:
        assert response.status == (200 if method == "PUT" else 204)
        assert now.body != b"two"
    else:
        assert (response.status, response.code) == (412, "precondition-failed")
        assert response.json["definite"]
        assert (response.headers["ETag"], now.body) == (LAST, b"two")


@pytest.mark.parametrize("match", ["*", '"2"'])
async def test_if_match_fails_for_a_missing_key(node: Node, match: str) -> None:
    for method in ("PUT", "DELETE"):
        response = await node.ask(method, "/v1/kv/b", b"3", {"If-Match": match})
        assert (response.status, response.code) == (412, "precondition-failed")
        assert "ETag" not in response.headers
    assert (await node.ask("GET", "/v1/kv/b")).status == 404


async def test_conditions_that_contradict_each_other_are_refused(node: Node) -> None:
    response = await node.ask("PUT", "/v1/kv/a", b"3", {"If-Match": "*", "If-None-Match": "*"})
    assert (response.status, response.code) == (400, "bad-request")


async def test_a_write_ignores_if_unmodified_since(node: Node) -> None:
    for date in ("Sat, 29 Oct 1994 19:43:31 GMT", "no date"):
        response = await node.ask("PUT", "/v1/kv/a", b"3", {"If-Unmodified-Since": date})
        assert response.status == 200


async def test_a_put_with_if_none_match_only_creates_a_key(node: Node) -> None:
    created = await node.ask("PUT", "/v1/kv/b", b"one", {"If-None-Match": "*"})
    assert (created.status, created.json) == (200, {"index": 3, "version": 1})
    again = await node.ask("PUT", "/v1/kv/b", b"two", {"If-None-Match": "*"})
    assert (again.status, again.code) == (412, "precondition-failed")
    assert again.json["definite"]
    assert (again.headers["ETag"], again.headers["Huffleraft-Version"]) == ('"3"', "1")
    assert (await node.ask("GET", "/v1/kv/b")).body == b"one"


async def test_a_conditional_put_under_a_session_replays_its_first_result(
    node: Node,
) -> None:
    session = (await node.ask("POST", "/v1/sessions")).json["session"]
    headers = {"If-None-Match": "*", "Huffleraft-Session": str(session)}
    for sequence, status in (("1", 200), ("2", 412)):
        headers["Huffleraft-Sequence"] = sequence
        response = await node.ask("PUT", "/v1/kv/b", b"one", headers)
        again = await node.ask("PUT", "/v1/kv/b", b"one", headers)
        assert (response.status, again.status) == (status, status)
        assert again.headers["Huffleraft-Replayed"] == "true"
