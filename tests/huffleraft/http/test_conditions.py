"""Reads and writes on a condition, as RFC 9110 says in its section 13."""

import pytest

from huffleraft.http.messages import Request
from tests.huffleraft.http.router_client import Node

pytestmark = pytest.mark.anyio

LAST = '"2"'


@pytest.fixture
async def node() -> Node:
    """One whose key `a` was changed last at index 2, and is `two`."""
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
        ({"If-None-Match": "2"}, 200),  # no entity tag, so nobody's
        ({"If-Match": LAST}, 200),
        ({"If-Match": '"1","2"'}, 200),
        ({"If-Match": "*"}, 200),
        ({"If-Match": '"1"'}, 412),
        ({"If-Match": 'W/"2"'}, 412),  # compared strongly
        ({"If-Match": "2"}, 412),
        # Their order, 13.2.2.
        ({"If-Match": '"1"', "If-None-Match": LAST}, 412),
        ({"If-Match": LAST, "If-None-Match": LAST}, 304),
        ({"If-Match": LAST, "If-None-Match": '"1"'}, 200),
        # What has no date and no parts.
        ({"If-Modified-Since": "Sat, 29 Oct 2094 19:43:31 GMT"}, 200),
        ({"If-Unmodified-Since": "Sat, 29 Oct 1994 19:43:31 GMT"}, 200),
        ({"Range": "bytes=0-0", "If-Range": LAST}, 200),
    ],
)
async def test_a_read_is_answered_on_its_condition(
    node: Node, method: str, headers: dict[str, str], status: int
) -> None:
    told = await node.ask(method, "/v1/kv/a", headers=headers)
    assert told.status == status
    assert (told.headers["ETag"], told.headers["Huffleraft-Version"]) == (LAST, "2")
    if status == 200:
        assert told.body == b"two"
    elif status == 304:
        assert told.body == b""
        assert "Content-Type" not in told.headers
    else:
        assert told.code == "precondition-failed"
        assert LAST in told.json["detail"]


async def test_conditions_in_several_lines_are_one_list(node: Node) -> None:
    for name, status in (("If-None-Match", 304), ("If-Match", 200)):
        lines = tuple((name.lower().encode(), tag) for tag in (b'"1"', LAST.encode(), b'"3"'))
        told = await node.router.answer(Request("GET", b"/v1/kv/a", b"", lines, b"", True))
        assert told.status == status


@pytest.mark.parametrize("name", ["If-Match", "If-None-Match"])
async def test_a_condition_on_what_would_not_be_answered_well_is_passed_over(
    node: Node, name: str
) -> None:
    for target, status in (("/v1/kv/b", 404), ("/v1/nothing", 404), ("/v1/kv/a?timeout=0", 400)):
        assert (await node.ask("GET", target, headers={name: "*"})).status == status


async def test_what_has_no_etag_is_matched_by_none(node: Node) -> None:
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
async def test_a_write_on_a_condition_is_refused_by_its_name(
    node: Node, method: str, target: str, name: str
) -> None:
    told = await node.ask(method, target, b"{}", {name: LAST})
    assert (told.status, told.code) == (400, "bad-request")
    assert name in told.json["detail"]
    assert node.store.applied == 2


@pytest.mark.parametrize("method", ["PUT", "DELETE"])
@pytest.mark.parametrize(
    "match, holds",
    [
        (LAST, True),
        ("*", True),
        ('"1", "2"', True),
        ('"1"', False),
        ('W/"2"', False),  # compared strongly
        ("2", False),
        ('"of another server"', False),
    ],
)
async def test_a_write_with_if_match_changes_what_its_client_has_seen(
    node: Node, method: str, match: str, holds: bool
) -> None:
    told = await node.ask(method, "/v1/kv/a", b"3", {"If-Match": match})
    now = await node.ask("GET", "/v1/kv/a")
    if holds:
        assert told.status == (200 if method == "PUT" else 204)
        assert now.body != b"two"
    else:
        assert (told.status, told.code) == (412, "precondition-failed")
        assert told.json["definite"]
        assert (told.headers["ETag"], now.body) == (LAST, b"two")


@pytest.mark.parametrize("match", ["*", '"2"'])
async def test_if_match_needs_a_key_that_is_there(node: Node, match: str) -> None:
    for method in ("PUT", "DELETE"):
        told = await node.ask(method, "/v1/kv/b", b"3", {"If-Match": match})
        assert (told.status, told.code) == (412, "precondition-failed")
        assert "ETag" not in told.headers
    assert (await node.ask("GET", "/v1/kv/b")).status == 404


async def test_conditions_that_contradict_each_other_are_refused(node: Node) -> None:
    told = await node.ask("PUT", "/v1/kv/a", b"3", {"If-Match": "*", "If-None-Match": "*"})
    assert (told.status, told.code) == (400, "bad-request")


async def test_a_write_is_done_whatever_date_it_names_as_nothing_has_one(node: Node) -> None:
    for date in ("Sat, 29 Oct 1994 19:43:31 GMT", "no date"):
        told = await node.ask("PUT", "/v1/kv/a", b"3", {"If-Unmodified-Since": date})
        assert told.status == 200


async def test_a_put_may_ask_to_make_the_key(node: Node) -> None:
    made = await node.ask("PUT", "/v1/kv/b", b"one", {"If-None-Match": "*"})
    assert (made.status, made.json) == (200, {"index": 3, "version": 1})
    again = await node.ask("PUT", "/v1/kv/b", b"two", {"If-None-Match": "*"})
    assert (again.status, again.code) == (412, "precondition-failed")
    assert again.json["definite"]
    assert (again.headers["ETag"], again.headers["Huffleraft-Version"]) == ('"3"', "1")
    assert (await node.ask("GET", "/v1/kv/b")).body == b"one"


async def test_a_key_that_was_made_under_a_session_is_told_as_made_when_asked_again(
    node: Node,
) -> None:
    session = (await node.ask("POST", "/v1/sessions")).json["session"]
    headers = {"If-None-Match": "*", "Huffleraft-Session": str(session)}
    for sequence, status in (("1", 200), ("2", 412)):
        headers["Huffleraft-Sequence"] = sequence
        told = await node.ask("PUT", "/v1/kv/b", b"one", headers)
        again = await node.ask("PUT", "/v1/kv/b", b"one", headers)
        assert (told.status, again.status) == (status, status)
        assert again.headers["Huffleraft-Replayed"] == "true"
