"""How the requests to an application are made up, and how its responses are understood."""

import json
import logging
from dataclasses import replace
from functools import partial
from http.server import ThreadingHTTPServer
from threading import Thread

import jsonschema
import pytest

from jepsen_lite import Node, Refused, Untestable
from jepsen_lite.checkers.objects import State
from jepsen_lite.masking import mask_values
from jepsen_lite.targets.app import session as sessions
from jepsen_lite.targets.app.bodies import Maker
from jepsen_lite.targets.app.http import Response
from jepsen_lite.targets.app.openapi import Description
from jepsen_lite.targets.app.resources import Resource
from tests.jepsen_lite.targets.app.shop import Shop

MARKER = 7_100_001


@pytest.mark.parametrize(
    "field, is_required",
    [
        ({"type": "string", "minLength": 20, "maxLength": 30}, True),
        ({"type": "string", "pattern": "^[A-Z0-9]+$"}, True),
        ({"type": "string", "maxLength": 3}, True),
        ({"type": "string", "pattern": "^a-b$", "examples": ["a-b"]}, True),
        ({"type": "string", "format": "email"}, True),
        ({"type": "string", "format": "uuid"}, True),
        ({"type": "string", "format": "date"}, True),
        ({"type": ["null", "integer"], "exclusiveMinimum": 2, "maximum": 5}, True),
        ({"type": "number", "minimum": -3, "maximum": 0}, True),
        ({"allOf": [{"enum": ["a", "b"]}]}, True),
        ({"type": "array", "minItems": 2, "items": {"type": "boolean"}}, True),
        ({"properties": {"a": {"const": 0}}, "required": ["a"]}, True),
        ({"anyOf": [{"type": "null"}, {"type": "string"}]}, False),
    ],
    ids=str,
)
def test_a_body_fits_its_schema_and_has_the_marker(field, is_required):
    fields = {"id": {"type": "integer", "readOnly": True}, "field": field, "note": {}}
    schema = {"properties": fields, "required": ["field"] * is_required}

    body = Maker(MARKER, {}).body(schema)

    jsonschema.validate(body, schema, format_checker=jsonschema.FormatChecker())
    assert (str(MARKER) in json.dumps(body), "id" in body) == (True, False)


def test_a_description_cannot_send_the_test_anywhere_else():
    flows = {"flows": {"password": {"tokenUrl": "https://elsewhere.example/login"}}}
    body = {"post": {"requestBody": {"$ref": "file:///etc/hostname"}}}
    description = Description(
        {
            "servers": [{"url": "https://elsewhere.example/v2/"}],
            "components": {"securitySchemes": {"oauth": flows}},
            "paths": {"/a": body, "/a/{id}": {"get": {}}},
        }
    )
    assert next(description.logins("ann", "x")).path == "/login"
    with pytest.raises(Exception, match="refers to another file"):
        list(description.resources(None, {}))


@pytest.mark.parametrize(
    "fetch, response, path",
    [
        ("/a/{id}", Response(201, '{"owner": {"id": 1}, "id": 2}'), "/a/2"),
        ("/a/{orderSlug}/", Response(201, '{"id": 2, "slug": "b/c"}'), "/a/b%2Fc/"),
        ("/a/{id}", Response(201, "created", "http://shop/a/3/"), "/a/3"),
        ("/a/$N", Response(204, ""), f"/a/{MARKER}"),
    ],
)
def test_the_path_of_an_object_comes_from_the_response(fetch, response, path):
    assert Resource.parse("PUT /a/$N", fetch, None).path_of(MARKER, response) == path


@pytest.mark.parametrize(
    "text, state",
    [
        ('{"n": 7100001, "state": "confirmed"}', State.PRESENT),
        ('{"n": "7100001", "confirmed": true}', State.PRESENT),
        ("order 7100001 is confirmed.", State.PRESENT),
        ('{"n": 7100001, "confirmed": false}', State.UNFINISHED),
        ('{"n": 7100001, "confirmed": "1"}', State.PRESENT),
        ('{"n": 7100001, "confirmed": "0"}', State.UNFINISHED),
        ('{"n": 7100001, "confirmed": {"at": null}}', State.UNFINISHED),
        ("order 7100001 is unconfirmed", State.UNFINISHED),
        ('{"n": 71000012, "state": "confirmed"}', State.OTHER),
    ],
)
def test_an_object_needs_its_own_marker_and_the_word_of_until(text, state):
    resource = Resource.parse("POST /a n=$N", "/a/{id}", "confirmed")
    assert resource.state_of(MARKER, Response(200, text)) is state


@pytest.fixture
def shop(tmp_path):
    """Yield the class of a running shop, and a function that sets up a session with it."""
    handler = type("Handler", (Shop,), {"database": tmp_path / "shop.db", "token": "first"})

    def set_up(login=None, headers=(), wanted=()):
        ports = {"client": server.server_port}
        node = Node(name="n1", index=0, dir=tmp_path, host="127.0.0.1", listen={}, public=ports)
        mask = partial(mask_values, secrets=["sesame"])
        choices = sessions.Choices(
            written=None, wanted=wanted, until=None, login=login, headers=dict(headers), mask=mask
        )
        (session := sessions.Session(node, choices)).set_up()
        return session

    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        Thread(target=server.serve_forever, args=[0.01]).start()
        yield handler, set_up
        server.shutdown()


def test_a_session_says_what_it_uses_and_logs_in_again(shop, caplog):
    caplog.set_level(logging.INFO, "jepsen_lite.app")
    handler, set_up = shop
    session = set_up("ann:open:sesame")
    assert caplog.messages == [
        "using /authors, and GET /authors/{id}",
        "using /books, and GET /books/{book_id}",
        "leaving out POST /authors/{id}/prizes: it belongs to another object",
        "leaving out POST /mail: there is no GET /mail/{id}",
        "leaving out POST /token: there is no GET /token/{id}",
    ]
    handler.token = "second"
    assert session.fetch(session.resources["/authors"], session.trials[0]) is State.PRESENT


def test_a_401_is_no_loss(shop):
    handler, set_up = shop
    session = set_up(headers={"Authorization": "Bearer first"}, wanted=("authors/",))
    handler.token = "second"
    assert list(session.resources) == ["/authors"]
    with pytest.raises(Refused, match="401"):
        session.fetch(session.resources["/authors"], session.trials[0])


@pytest.mark.parametrize("name, why", [("/mail", "there is no GET"), ("/bokos", "the description")])
def test_every_resource_that_is_named_must_work(shop, name, why):
    with pytest.raises(Untestable, match=f"POST {name}: {why}"):
        shop[1]("ann:open:sesame", wanted=("/authors", name))


@pytest.mark.parametrize("login, advice", [(None, "log in with"), ("ann:x", "check --login")])
def test_the_advice_fits_the_credentials(shop, login, advice):
    with pytest.raises(Untestable, match=advice):
        shop[1](login)


def test_a_redirect_counts_only_if_it_leads_to_the_object(shop):
    handler, set_up = shop
    session = set_up("ann:open:sesame")
    authors, ours, other = session.resources["/authors"], *session.trials
    handler.redirects = {"/job": f"http://elsewhere.example{ours.path}", "/denied": other.path}

    assert session.fetch(authors, replace(ours, path="/job")) is State.PRESENT
    with pytest.raises(sessions.ServerError, match="303"):
        session.fetch(authors, replace(ours, path="/denied"))


def test_an_application_that_stores_nothing_is_untestable(shop, monkeypatch):
    monkeypatch.setattr(sessions, "_TRIAL_SECONDS", 0)
    handler, set_up = shop
    with pytest.raises(Untestable, match=r'POST /books: it got 401 "no entry with \*\*\*"'):
        set_up(headers={"Authorization": "sesame"})
    handler.mode = "write-only"
    with pytest.raises(Untestable, match="does not find the new object"):
        set_up("ann:open:sesame")
