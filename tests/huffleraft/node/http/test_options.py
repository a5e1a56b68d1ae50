"""Query options: timeouts, consistency and limits."""

import pytest

from huffleraft import errors
from huffleraft.node.consistency import Staleness
from huffleraft.node.http.options import flag_option
from huffleraft.node.http.route import Route
from tests.huffleraft.node.http.router_client import Node

pytestmark = pytest.mark.anyio


EXACT = flag_option("exact", "An option.")


def test_a_route_must_declare_the_options_that_its_handler_reads() -> None:
    async def handler(call):
        return call.respond(call.option(EXACT))

    Route("GET", "/a", summary="", responses={}, parameters=(EXACT,))(handler)
    with pytest.raises(TypeError, match="handler reads the option 'exact'"):
        Route("GET", "/a", summary="", responses={})(handler)


async def test_a_timeout_is_in_seconds_and_passed_on(node: Node) -> None:
    await node.ask("PUT", "/v1/kv/a?timeout=0.6", b"1")
    await node.ask("GET", "/v1/kv/a?timeout=2")
    await node.ask("DELETE", "/v1/kv/a")
    await node.ask("POST", "/v1/sessions?timeout=1")
    assert node.store.timeouts == [0.6, 2.0, None, 1.0]


@pytest.mark.long
@pytest.mark.parametrize(
    "target",
    [
        "/v1/kv/a?timeout=0",
        "/v1/kv/a?timeout=-1",
        "/v1/kv/a?timeout=nan",
        "/v1/kv/a?timeout=inf",
        "/v1/kv/a?timeout=301",
        "/v1/kv/a?timeout=",
        "/v1/kv/a?timeout=1&timeout=1",
        "/v1/kv/a?consistency=eventual",
        "/v1/kv/a?consistancy=stale",
        "/v1/kv/a?leader=follow",
        "/v1/kv/a?prefix=a",
        "/v1/kv?leader=",
        "/v1/kv?limit=0",
        "/v1/kv?limit=1001",
        "/v1/kv?limit=-1",
        "/v1/kv?limit=1e2",
        "/v1/kv?limit=" + "9" * 5_000,
        "/v1/kv?limit=%C2%B2",
        "/v1/backup?offset=%C2%B2",
        "/v1/backup?offset=-1",
        "/v1/kv?values=yes",
        "/v1/kv?keys=a",
        "/v1/status?leader=forward",
        "/v1/status?hash=yes",
        "/v1/status?hash_index=1",
        "/v1/status?hash=true&hash_index=-1",
        "/v1/status?limit=1",
        "/v1/members?timeout=1",
        "/v1/members?force=true",
        "/livez?x",
        "/readyz?x=1",
        "/readyz?noleader=1",
        "/readyz?max_staleness=0",
        "/readyz?consistency=stale",
    ],
)
async def test_an_invalid_option_is_refused(node: Node, target: str) -> None:
    response = await node.ask("GET", target)
    assert (response.status, response.code) == (400, "bad-request")


@pytest.mark.parametrize("digest", ["9" * 30, "A" * 64, "x"])
async def test_removing_a_backup_needs_a_valid_digest(node: Node, digest: str) -> None:
    response = await node.ask("DELETE", f"/v1/backup?sha256={digest}")
    assert (response.status, response.code) == (400, "bad-request")


async def test_a_write_refuses_the_consistency_option(node: Node) -> None:
    assert (await node.ask("PUT", "/v1/kv/a?consistency=stale", b"1")).status == 400
    assert node.store.applied == 0


async def test_a_stale_read_is_served_when_a_linearizable_one_is_not(node: Node) -> None:
    await node.ask("PUT", "/v1/kv/a", b"1")
    node.store.error = errors.NoLeader(250)
    assert (await node.ask("GET", "/v1/kv/a?consistency=linearizable")).status == 503
    assert (await node.ask("GET", "/v1/kv/a?consistency=stale")).body == b"1"


@pytest.mark.parametrize("target", ["/v1/kv/a", "/v1/kv/missing", "/v1/kv"])
async def test_only_a_stale_read_reports_its_staleness(node: Node, target: str) -> None:
    await node.ask("PUT", "/v1/kv/a", b"1")
    stale = await node.ask("GET", f"{target}?consistency=stale")
    assert stale.headers["Huffleraft-Last-Contact"] == "0.250"
    assert stale.headers["Huffleraft-Lag"] == "2"
    node.store.staleness = Staleness(None, 0)
    alone = await node.ask("GET", f"{target}?consistency=stale")
    assert "Huffleraft-Last-Contact" not in alone.headers
    assert alone.headers["Huffleraft-Lag"] == "0"
    for other in ("", "?consistency=linearizable", "?consistency=lease"):
        assert "Huffleraft-Lag" not in (await node.ask("GET", target + other)).headers


async def test_a_stale_read_is_refused_if_the_state_could_be_older_than_allowed(node: Node) -> None:
    await node.ask("PUT", "/v1/kv/a", b"1")
    target = "/v1/kv/a?consistency=stale&max_staleness="
    assert (await node.ask("GET", target + "0.25")).body == b"1"
    response = await node.ask("GET", target + "0.2")
    assert (response.status, response.code, response.json["definite"]) == (503, "too-stale", True)
    assert "0.250 s old" in response.json["detail"]


@pytest.mark.parametrize(
    "query, why",
    [
        ("max_staleness=1", "linearizable ones are never stale"),
        ("max_staleness=1&consistency=lease", "lease ones are never stale"),
        ("max_staleness=0&consistency=stale", "seconds above 0"),
        ("max_staleness=nan&consistency=stale", "seconds above 0"),
        ("max_staleness=soon&consistency=stale", "soon"),
    ],
)
async def test_an_invalid_max_staleness_is_refused(node: Node, query: str, why: str) -> None:
    response = await node.ask("GET", f"/v1/kv/a?{query}")
    assert (response.status, response.code) == (400, "bad-request")
    assert why in response.json["detail"]


async def test_a_lease_read_is_refused_if_leases_are_off(node: Node) -> None:
    node.store.error = errors.LeaseDisabled()
    response = await node.ask("GET", "/v1/kv/a?consistency=lease")
    assert (response.status, response.code, response.json["definite"]) == (
        400,
        "lease-disabled",
        True,
    )
    assert "--lease-reads" in response.json["detail"]


async def test_an_unknown_consistency_is_refused_with_the_valid_ones(node: Node) -> None:
    response = await node.ask("GET", "/v1/kv/a?consistency=eventual")
    assert (response.status, response.code) == (400, "bad-request")
    assert "expected linearizable, lease or stale" in response.json["detail"]
