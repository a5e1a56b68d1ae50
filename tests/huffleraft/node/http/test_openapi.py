"""The OpenAPI document is valid, and describes exactly the routes that exist."""

import json
import logging
from http import HTTPMethod

import pytest
from openapi_spec_validator import OpenAPIV31SpecValidator

from huffleraft.node.http.openapi.components import HEADERS
from huffleraft.node.wire import Member
from tests.huffleraft.node.http.documented import DOCUMENT, PATHS, operations
from tests.huffleraft.node.http.router_client import Node, cas

pytestmark = pytest.mark.anyio


def filled(path: str) -> str:
    """Fill in the parameters of *path* with values that the node knows."""
    path = path.replace("/v1/watch", "/v1/watch?after_index=0&timeout=1")
    path = path.replace("/v1/locks/wait", "/v1/locks/wait?key=a&lease=7")
    return path.replace("{key}", "a").replace("{id}", "n1").replace("{lease}", "7")


@pytest.mark.long
def test_the_document_is_valid() -> None:
    assert not [str(error) for error in OpenAPIV31SpecValidator(DOCUMENT).iter_errors()]


async def test_the_document_is_served() -> None:
    response = await Node().ask("GET", "/v1/openapi.json")

    assert (response.status, response.headers["Content-Type"]) == (200, "application/json")
    assert response.json == json.loads(json.dumps(DOCUMENT))


@pytest.mark.parametrize("path", sorted(PATHS))
async def test_an_undocumented_method_gets_405_with_the_documented_ones(
    path: str,
) -> None:
    node = Node()
    documented = {method for where, method in operations() if where == path}
    for method in {one.value for one in HTTPMethod} - documented - {"CONNECT"}:
        response = await node.ask(method, filled(path))
        if method == "HEAD" and "GET" in documented:
            continue
        assert response.status == 405, (method, path)
        assert documented <= set(response.headers["Allow"].split(", "))


@pytest.mark.long
@pytest.mark.parametrize("path, method", sorted(operations()))
async def test_a_successful_response_matches_its_documentation(
    path: str, method: str, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO, "huffleraft")  # which is restored at the end
    node = Node()
    await node.ask("PUT", "/v1/kv/a", b"1")
    await node.ask("POST", "/v1/transactions", b'{"then": [{"do": "grant", "ttl": 9, "lease": 7}]}')
    node.store.membership.reachable["127.0.0.1:2"] = "n2"
    node.store.membership.members["n3"] = Member("n3", "127.0.0.1:3", "voter")
    body = {
        "/v1/cas/{key}": cas(b"1", b"2"),
        "/v1/members": b'{"address": "127.0.0.1:2"}',
        "/v1/log-level": b'{"level": "debug"}',
        "/v1/transactions": b"{}",
    }
    response = await node.ask(method, filled(path), body.get(path, b""))

    (good,) = (
        documented_response
        for status, documented_response in PATHS[path][method.lower()]["responses"].items()
        if status == str(response.status) and status < "300"
    )
    required = {name for name in good["headers"] if HEADERS[name].get("required")}
    assert required >= {"Huffleraft-Node", "Huffleraft-Term", "Huffleraft-Index"}
    assert required <= response.headers.keys()
    if "content" in good:
        kind, *_ = good["content"]
        assert response.headers["Content-Type"].startswith(kind)
        if kind == "application/json":
            schema = good["content"][kind]["schema"]
            name = schema.get("$ref", "").rpartition("/")[2]
            known = DOCUMENT["components"]["schemas"][name] if name else schema
            if name != "Status":  # the fake node's status has fewer fields
                assert set(response.json) >= set(known.get("required", ()))
