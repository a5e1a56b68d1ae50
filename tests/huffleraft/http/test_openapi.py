"""The OpenAPI page is valid, and says of the routes what is so, no more and no less."""

import json
import logging
from http import HTTPMethod

import pytest
from openapi_spec_validator import OpenAPIV31SpecValidator

from huffleraft.http.openapi.components import HEADERS
from huffleraft.service.results import Member
from tests.huffleraft.http.documented import DOCUMENT, PATHS, operations
from tests.huffleraft.http.router_client import Node, cas

pytestmark = pytest.mark.anyio


def filled(path: str) -> str:
    """*path* with names in it that a node knows."""
    path = path.replace("/v1/watch", "/v1/watch?after_index=0&timeout=1")
    path = path.replace("/v1/locks/wait", "/v1/locks/wait?key=a&lease=7")
    return path.replace("{key}", "a").replace("{id}", "n1").replace("{lease}", "7")


@pytest.mark.long
def test_the_page_is_valid() -> None:
    assert not [str(error) for error in OpenAPIV31SpecValidator(DOCUMENT).iter_errors()]


async def test_the_page_is_served() -> None:
    told = await Node().ask("GET", "/v1/openapi.json")

    assert (told.status, told.headers["Content-Type"]) == (200, "application/json")
    assert told.json == json.loads(json.dumps(DOCUMENT))


@pytest.mark.parametrize("path", sorted(PATHS))
async def test_a_method_that_is_not_documented_is_refused_by_naming_those_that_are(
    path: str,
) -> None:
    node = Node()
    documented = {method for where, method in operations() if where == path}
    for method in {one.value for one in HTTPMethod} - documented - {"CONNECT"}:
        told = await node.ask(method, filled(path))
        if method == "HEAD" and "GET" in documented:
            continue
        assert told.status == 405, (method, path)
        assert documented <= set(told.headers["Allow"].split(", "))


@pytest.mark.long
@pytest.mark.parametrize("path, method", sorted(operations()))
async def test_what_is_documented_as_good_is_what_is_answered(
    path: str, method: str, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO, "huffleraft")  # which is restored at the end
    node = Node()
    await node.ask("PUT", "/v1/kv/a", b"1")
    await node.ask("POST", "/v1/transactions", b'{"then": [{"do": "grant", "ttl": 9, "lease": 7}]}')
    node.store.membership.newcomers["127.0.0.1:2"] = "n2"
    node.store.membership.members["n3"] = Member("n3", "127.0.0.1:3", "voter")
    body = {
        "/v1/cas/{key}": cas(b"1", b"2"),
        "/v1/members": b'{"address": "127.0.0.1:2"}',
        "/v1/log-level": b'{"level": "debug"}',
        "/v1/transactions": b"{}",
    }
    told = await node.ask(method, filled(path), body.get(path, b""))

    (good,) = (
        answer
        for status, answer in PATHS[path][method.lower()]["responses"].items()
        if status == str(told.status) and status < "300"
    )
    required = {name for name in good["headers"] if HEADERS[name].get("required")}
    assert required >= {"Huffleraft-Node", "Huffleraft-Term", "Huffleraft-Index"}
    assert required <= told.headers.keys()
    if "content" in good:
        kind, *_ = good["content"]
        assert told.headers["Content-Type"].startswith(kind)
        if kind == "application/json":
            schema = good["content"][kind]["schema"]
            name = schema.get("$ref", "").rpartition("/")[2]
            known = DOCUMENT["components"]["schemas"][name] if name else schema
            if name != "Status":  # a store of one knows less of itself
                assert set(told.json) >= set(known.get("required", ()))
