"""The routes for keys, sessions and status, and their problem documents."""

import json
from base64 import b64decode, b64encode
from urllib.parse import quote

import pytest

from huffleraft import errors
from huffleraft.node.kv.limits import KEY_BYTES_MAX, VALUE_BYTES_MAX
from huffleraft.node.service.values import Readiness
from tests.huffleraft.node.http.router_client import Node, cas
from tests.huffleraft.node.http.single_node import SingleNodeStore

pytestmark = pytest.mark.anyio


# Keys.


async def test_a_value_is_read_back_with_its_last_change(node: Node) -> None:
    put = await node.ask("PUT", "/v1/kv/a", b"\x00 1")
    assert (put.status, put.json) == (200, {"index": 1, "version": 1})
    again = await node.ask("PUT", "/v1/kv/a", b"two")
    assert (again.headers["ETag"], again.headers["Huffleraft-Version"]) == ('"2"', "2")
    await node.ask("PUT", "/v1/kv/b", b"other")
    got = await node.ask("GET", "/v1/kv/a")
    assert (got.status, got.body) == (200, b"two")
    assert got.headers == {
        "Content-Type": "application/octet-stream",
        "ETag": '"2"',
        "Huffleraft-Version": "2",
        "Huffleraft-Node": "n1",
        "Huffleraft-Cluster": "00000000000000aa",
        "Huffleraft-Term": "3",
        "Huffleraft-Index": "3",
    }


async def test_a_missing_key_and_an_unknown_route_have_different_codes(node: Node) -> None:
    missing = await node.ask("GET", "/v1/kv/a")
    assert (missing.status, missing.code) == (404, "key-not-found")
    assert missing.json["definite"] is True
    for path in ("//", "/v1", "/v1/kvs", "/v1/keys/a", "/V1/kv/a", "/v1/status/", "//v1/status"):
        lost = await node.ask("GET", path)
        assert (lost.status, lost.code) == (404, "no-such-route"), path


async def test_an_empty_value_is_a_value(node: Node) -> None:
    await node.ask("PUT", "/v1/kv/a", b"")
    got = await node.ask("GET", "/v1/kv/a")
    assert (got.status, got.body) == (200, b"")


async def test_delete_succeeds_with_or_without_a_key(node: Node) -> None:
    await node.ask("PUT", "/v1/kv/a", b"1")
    for _ in range(2):
        gone = await node.ask("DELETE", "/v1/kv/a")
        assert (gone.status, gone.body) == (204, b"")
    assert (await node.ask("GET", "/v1/kv/a")).status == 404
    put = await node.ask("PUT", "/v1/kv/a", b"1")
    assert put.headers["Huffleraft-Version"] == "1"


@pytest.mark.parametrize(
    "raw, key",
    [
        ("a/b", "a/b"),
        ("a%2Fb", "a/b"),
        ("/", "/"),
        ("../..", "../.."),
        (".", "."),
        ("a%252Fb", "a%2Fb"),
        ("a+b", "a+b"),
        ("%00", "\x00"),
        ("%0A", "\n"),
        ("%C3%A4", "ä"),
        ("a//b/", "a//b/"),
    ],
)
async def test_a_key_is_the_rest_of_the_path_decoded_once(node: Node, raw: str, key: str) -> None:
    await node.ask("PUT", f"/v1/kv/{raw}", b"v")
    found = (await node.store.get(key)).result
    assert type(found).__name__ == "Found"
    assert (await node.ask("GET", f"/v1/kv/{quote(key, safe='')}")).body == b"v"
    body = json.dumps({"old": b64encode(b"v").decode(), "new": "dw=="}).encode()
    assert (await node.ask("POST", f"/v1/cas/{raw}", body)).status == 200
    assert (await node.ask("GET", f"/v1/kv/{raw}")).body == b"w"


@pytest.mark.parametrize("raw", ["", "%", "%2", "%zz", "a%", "%FF", "%ED%A0%80"])
@pytest.mark.parametrize("method, path", [("PUT", "/v1/kv/"), ("POST", "/v1/cas/")])
async def test_an_invalid_key_is_refused(node: Node, method: str, path: str, raw: str) -> None:
    response = await node.ask(method, path + raw, b"{}")
    assert (response.status, response.code, response.json["definite"]) == (400, "invalid-key", True)


@pytest.mark.parametrize("path", ["/v1/cas%2Fkey", "/v1/%63as/key", "/v1%2Fcas/key"])
async def test_a_percent_encoded_key_route_does_not_match(node: Node, path: str) -> None:
    """The decoded path would match, but the key would be cut from the raw path at a wrong place."""
    response = await node.ask("POST", path, cas(None, b"1"))
    assert (response.status, response.code) == (404, "no-such-route")
    assert node.store.applied == 0


@pytest.mark.parametrize(
    "method, path, status",
    [
        ("GET", "/v1/%73tatus", 200),
        ("GET", "/v1%2Fkv", 200),
        ("GET", "/v1/%77atch", 404),
        ("GET", "/v1/leases/", 404),
        ("GET", "/v1/leases/1/2", 404),
        ("DELETE", "/v1/members/n%31", 200),
        ("DELETE", "/v1/members/n1%2F", 404),
    ],
)
async def test_other_paths_are_decoded_and_their_parameter_is_one_segment(
    node: Node, method: str, path: str, status: int
) -> None:
    assert (await node.ask(method, path)).status == status


async def test_a_key_has_at_most_4096_bytes(node: Node) -> None:
    assert (await node.ask("PUT", "/v1/kv/" + "k" * KEY_BYTES_MAX, b"")).status == 200
    response = await node.ask("PUT", "/v1/kv/" + "k" * (KEY_BYTES_MAX + 1), b"")
    assert (response.status, response.code) == (400, "invalid-key")
    response = await node.ask("PUT", "/v1/kv/" + "%C3%A4" * (KEY_BYTES_MAX // 2 + 1), b"")
    assert (response.status, response.code) == (400, "invalid-key")


async def test_a_value_above_the_size_limit_is_refused(node: Node) -> None:
    body = json.dumps({"old": None, "new": b64encode(b"v" * (VALUE_BYTES_MAX + 1)).decode()})
    response = await node.ask("POST", "/v1/cas/a", body.encode())
    assert (response.status, response.code) == (413, "value-too-large")


# Methods.


@pytest.mark.parametrize(
    "method, path, allowed",
    [
        ("POST", "/v1/kv/a", {"DELETE", "GET", "HEAD", "PUT"}),
        ("OPTIONS", "/v1/kv/a", {"DELETE", "GET", "HEAD", "PUT"}),
        ("POST", "/v1/kv", {"GET", "HEAD"}),
        ("GET", "/v1/cas/a", {"POST"}),
        ("PUT", "/v1/sessions", {"POST"}),
        ("POST", "/v1/status", {"GET", "HEAD"}),
        ("PUT", "/v1/members", {"GET", "HEAD", "POST"}),
        ("GET", "/v1/members/n1", {"DELETE"}),
        ("DELETE", "/livez", {"GET", "HEAD"}),
        ("DELETE", "/readyz", {"GET", "HEAD"}),
    ],
)
async def test_a_wrong_method_gets_405_with_the_allowed_ones(
    node: Node, method: str, path: str, allowed: set[str]
) -> None:
    response = await node.ask(method, path)
    assert (response.status, response.code) == (405, "method-not-allowed")
    assert {one.strip() for one in response.headers["Allow"].split(",")} == allowed


# Pages of keys.


async def test_a_page_lists_keys_in_order_with_their_last_change(node: Node) -> None:
    for key in ("b", "a/2", "a/1", "%C3%A4", "a/1"):
        await node.ask("PUT", f"/v1/kv/{key}", key.encode())
    page = await node.ask("GET", "/v1/kv")
    assert (page.status, page.headers["Content-Type"]) == (200, "application/json")
    assert page.headers["Huffleraft-Index"] == "5"
    assert page.json == {
        "index": 5,
        "next": None,
        "keys": [
            {"key": "a/1", "version": 2, "index": 5},
            {"key": "a/2", "version": 1, "index": 2},
            {"key": "b", "version": 1, "index": 1},
            {"key": "ä", "version": 1, "index": 4},
        ],
    }


async def test_a_page_continues_after_the_previous_one(node: Node) -> None:
    for key in ("a/1", "a/+ 2", "a/3", "b"):
        await node.ask("PUT", f"/v1/kv/{quote(key)}", key.encode())
    after: str | None = ""
    listed: list[tuple[str, str]] = []
    while after is not None:
        target = f"/v1/kv?prefix=a%2F&limit=1&values=true&after={quote(after, safe='+')}"
        page = (await node.ask("GET", target)).json
        listed += [(one["key"], b64decode(one["value"]).decode()) for one in page["keys"]]
        after = page["next"]
    assert listed == [(key, key) for key in ("a/+ 2", "a/1", "a/3")]


@pytest.mark.parametrize("text", ["%", "%zz", "%ff", "a" * (KEY_BYTES_MAX + 1)])
@pytest.mark.parametrize("name", ["prefix", "after"])
async def test_an_invalid_prefix_or_start_key_is_refused(node: Node, name: str, text: str) -> None:
    response = await node.ask("GET", f"/v1/kv?{name}={text}")
    assert (response.status, response.code) == (400, "invalid-key")


async def test_a_page_may_be_stale_on_request(node: Node) -> None:
    await node.ask("PUT", "/v1/kv/a", b"1")
    node.store.error = errors.NoLeader(250)
    assert (await node.ask("GET", "/v1/kv?timeout=2")).status == 503
    assert node.store.timeouts[-1] == 2.0
    stale = await node.ask("GET", "/v1/kv?consistency=stale")
    assert [one["key"] for one in stale.json["keys"]] == ["a"]


# Forwarding.


@pytest.mark.parametrize(
    "method, target, status",
    [
        ("PUT", "/v1/kv/a?", 200),
        ("GET", "/v1/kv/k?", 200),
        ("DELETE", "/v1/kv/a?", 204),
        ("POST", "/v1/cas/a?", 200),
        ("POST", "/v1/sessions?", 201),
        ("GET", "/v1/kv?", 200),
    ],
)
async def test_a_follower_forwards_a_request_only_if_it_asks_for_that(
    node: Node, method: str, target: str, status: int
) -> None:
    node.store.error = errors.NotLeader("n2", "10.0.0.2:7000")
    node.store.leader = SingleNodeStore("n2", term=7)
    await node.store.leader.set("k", b"1")
    body = cas(None, b"1") if "cas" in target else b""
    for option in ("", "leader=redirect"):
        assert (await node.ask(method, target + option, body)).status == 307, option
    response = await node.ask(method, target + "timeout=1&leader=forward", body)
    assert response.status == status
    assert (response.headers["Huffleraft-Node"], response.headers["Huffleraft-Term"]) == ("n1", "7")
    assert node.store.leader.timeouts[-1] == 1.0


# Compare and set.


async def test_cas_writes_on_a_match_and_returns_the_current_value_on_a_mismatch(
    node: Node,
) -> None:
    made = await node.ask("POST", "/v1/cas/a", cas(None, b"1"))
    assert (made.status, made.json) == (200, {"index": 1, "version": 1})
    assert made.headers["ETag"] == '"1"'
    refused = await node.ask("POST", "/v1/cas/a", cas(b"0", b"2"))
    assert (refused.status, refused.code) == (409, "cas-mismatch")
    assert refused.json["current"] == b64encode(b"1").decode()
    assert (refused.json["version"], refused.json["index"]) == (1, 1)
    assert refused.json["definite"] is True
    assert (await node.ask("POST", "/v1/cas/a", cas(b"1", b""))).json["version"] == 2
    missing = await node.ask("POST", "/v1/cas/b", cas(b"0", b"2"))
    assert missing.json["current"] is None


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"[]",
        b'{"new": "MQ=="}',
        b'{"old": null}',
        b'{"old": null, "new": null}',
        b'{"old": null, "new": "MQ==", "more": 1}',
        b'{"old": null, "new": "no base64!"}',
        b'{"old": 1, "new": "MQ=="}',
        b'{"old": null, "new": "MQ=="',
        b"\xff",
        b"[" * 100_000,
    ],
)
async def test_an_invalid_cas_body_is_refused(node: Node, body: bytes) -> None:
    response = await node.ask("POST", "/v1/cas/a", body)
    assert (response.status, response.code) == (400, "bad-request")
    assert node.store.applied == 0


# Sessions.


async def test_a_write_under_a_session_runs_once(node: Node) -> None:
    begun = await node.ask("POST", "/v1/sessions")
    assert begun.status == 201
    stamp = {"Huffleraft-Session": str(begun.json["session"]), "Huffleraft-Sequence": "1"}
    first = await node.ask("PUT", "/v1/kv/a", b"1", stamp)
    again = await node.ask("PUT", "/v1/kv/a", b"1", stamp)
    assert again.body == first.body
    assert again.headers["Huffleraft-Replayed"] == "true"
    assert "Huffleraft-Replayed" not in first.headers
    assert (await node.ask("GET", "/v1/kv/a")).headers["Huffleraft-Version"] == "1"
    stamp["Huffleraft-Sequence"] = "2"
    for replayed in (False, True):
        gone = await node.ask("DELETE", "/v1/kv/a", b"", stamp)
        assert ("Huffleraft-Replayed" in gone.headers) is replayed
    stamp["Huffleraft-Sequence"] = "3"
    for replayed in (False, True):
        response = await node.ask("POST", "/v1/cas/a", cas(b"0", b"1"), stamp)
        assert response.code == "cas-mismatch"
        assert ("Huffleraft-Replayed" in response.headers) is replayed


async def test_an_unknown_session_or_a_passed_sequence_number_leaves_the_outcome_unknown(
    node: Node,
) -> None:
    begun = await node.ask("POST", "/v1/sessions")
    stamp = {"Huffleraft-Session": str(begun.json["session"]), "Huffleraft-Sequence": "2"}
    await node.ask("PUT", "/v1/kv/a", b"1", stamp)
    passed = await node.ask("PUT", "/v1/kv/a", b"1", stamp | {"Huffleraft-Sequence": "1"})
    assert (passed.status, passed.code) == (409, "sequence-passed")
    ended = await node.ask("PUT", "/v1/kv/a", b"1", stamp | {"Huffleraft-Session": "77"})
    assert (ended.status, ended.code) == (409, "session-unknown")
    assert passed.json["definite"] is ended.json["definite"] is False


@pytest.mark.parametrize(
    "stamp",
    [
        {"Huffleraft-Session": "1"},
        {"Huffleraft-Sequence": "1"},
        {"Huffleraft-Session": "0", "Huffleraft-Sequence": "1"},
        {"Huffleraft-Session": "1", "Huffleraft-Sequence": "-1"},
        {"Huffleraft-Session": "x", "Huffleraft-Sequence": "1"},
        {"Huffleraft-Session": "1", "Huffleraft-Sequence": "9" * 5000},
        {"Huffleraft-Session": str(1 << 63), "Huffleraft-Sequence": "1"},
    ],
)
async def test_incomplete_or_invalid_session_headers_are_refused(
    node: Node, stamp: dict[str, str]
) -> None:
    response = await node.ask("PUT", "/v1/kv/a", b"1", stamp)
    assert (response.status, response.code) == (400, "bad-request")
    assert node.store.applied == 0


# Errors.


@pytest.mark.parametrize("method, path", [("PUT", "/v1/kv/"), ("POST", "/v1/cas/")])
async def test_a_follower_redirects_to_the_leader(node: Node, method: str, path: str) -> None:
    node.store.error = errors.NotLeader("n2", "10.0.0.2:7000")
    response = await node.ask(method, f"{path}a%2Fb//?timeout=1", cas(None, b"1"))
    assert (response.status, response.code) == (307, "not-leader")
    assert response.headers["Location"] == f"http://10.0.0.2:7000{path}a%2Fb//?timeout=1"
    assert (response.json["leader"], response.json["leader_address"]) == ("n2", "10.0.0.2:7000")
    assert "n2" in response.json["detail"]
    assert response.json["definite"] is True


@pytest.mark.long
@pytest.mark.parametrize(
    "error, status, code, definite, retry_after_ms",
    [
        (errors.NotLeader(), 503, "not-leader", True, 100),
        (errors.NoLeader(300), 503, "no-leader", True, 300),
        (errors.Overloaded(1200), 503, "overloaded", True, 1200),
        (errors.ReadTimedOut(5), 503, "read-timed-out", True, 100),
        (errors.TooStale(1, 2), 503, "too-stale", True, 100),
        (errors.Stopping(), 503, "stopping", True, 100),
        (errors.Halted(), 503, "halted", True, 100),
        (errors.OutcomeUnknown("it was not done in time"), 504, "outcome-unknown", False, None),
        (errors.StorageFull("the disk"), 503, "storage-full", True, 100),
        (errors.StorageFailed("I/O error"), 500, "storage-failed", False, None),
        (ZeroDivisionError(), 500, "internal-error", False, None),
    ],
)
@pytest.mark.parametrize("path", ["/v1/kv/a", "/v1/cas/a"])
async def test_an_error_has_a_code_and_reports_whether_it_is_definite(
    node: Node,
    path: str,
    error: Exception,
    status: int,
    code: str,
    definite: bool,
    retry_after_ms: int | None,
) -> None:
    node.store.error = error
    response = await node.ask("PUT" if "kv" in path else "POST", path, cas(None, b"1"))
    assert (response.status, response.code, response.json["definite"]) == (status, code, definite)
    assert response.json.get("retry_after_ms") == retry_after_ms
    assert response.headers.get("Retry-After") == (
        None if retry_after_ms is None else str(-(-retry_after_ms // 1000))
    )


# The node.


async def test_livez_succeeds_whatever_the_state_of_the_store(node: Node) -> None:
    node.store.readiness = Readiness(False, "no leader is known", 0)
    assert (await node.ask("GET", "/livez")).status == 200


async def test_readyz_gives_the_reason_why_a_node_is_not_ready(node: Node) -> None:
    assert (await node.ask("GET", "/readyz")).json == {"ready": True}
    node.store.readiness = Readiness(False, "7 entries are still to be applied", 7)
    response = await node.ask("GET", "/readyz")
    assert (response.status, response.code) == (503, "not-ready")
    assert (response.json["lag"], response.json["reason"]) == (
        7,
        "7 entries are still to be applied",
    )
    assert response.headers["Retry-After"] == "1"


async def test_readyz_takes_options(node: Node) -> None:
    for query, options in (
        ("", (False, None)),
        ("?noleader=true", (True, None)),
        ("?max_staleness=1.5", (False, 1.5)),
    ):
        assert (await node.ask("GET", f"/readyz{query}")).status == 200
        assert node.store.readiness_options == options


@pytest.mark.parametrize("body", [b"", b"debug", b'{"level": "loud"}', b'{"level": 10}', b"\xff"])
async def test_an_invalid_log_level_is_refused(node: Node, body: bytes) -> None:
    response = await node.ask("PUT", "/v1/log-level", body)
    assert (response.status, response.code) == (400, "bad-request")


async def test_status_hashes_the_state_on_request(node: Node) -> None:
    assert (await node.ask("GET", "/v1/status")).json == {"id": "n1", "term": 3}
    await node.ask("PUT", "/v1/kv/a", b"1")
    hashed = (await node.ask("GET", "/v1/status?hash=true")).json
    assert len(hashed["hash"]) == 64
    assert hashed["hash_index"] == 1
    assert "hash" not in (await node.ask("GET", "/v1/status?hash=false")).json
    assert (await node.ask("GET", "/v1/status?hash=true&hash_index=1")).json == hashed


async def test_a_hash_at_an_index_that_the_node_has_passed_is_refused(node: Node) -> None:
    for value in (b"1", b"2"):
        await node.ask("PUT", "/v1/kv/a", value)
    response = await node.ask("GET", "/v1/status?hash=true&hash_index=1")
    assert (response.status, response.code) == (409, "index-missed")
