"""How the requests to an application are made up, and how its responses are understood."""

import json
from dataclasses import replace

import jsonschema
import pytest

from jepsen_lite.checkers.objects import State
from jepsen_lite.targets.app.bodies import Maker
from jepsen_lite.targets.app.http import Response
from jepsen_lite.targets.app.openapi import Description
from jepsen_lite.targets.app.resources import Resource, Until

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


def test_a_schema_may_inherit_from_one_that_lists_it():
    cat = {"required": ["name"], "properties": {"name": {"type": "string"}, "any": True}}
    pet = {"oneOf": [cat]}
    cat["allOf"] = [pet]
    assert Maker(MARKER, {}).body(pet) == {"name": f"m{MARKER}"}


def test_a_description_cannot_send_the_test_anywhere_else():
    flows = {"flows": {"password": {"tokenUrl": "https://elsewhere.example/login"}}}
    description = Description(
        {
            "servers": [{"url": "https://elsewhere.example/v2/"}],
            "components": {"securitySchemes": {"oauth": flows}},
            "paths": {},
        }
    )
    assert next(description.logins("ann", "x")).path == "/login"


@pytest.mark.parametrize(
    "fetch, text, path",
    [
        ("/a/{id}", '{"owner": {"id": 1}, "id": 2}', "/a/2"),
        ("/a/{slug}/", '{"id": 2, "slug": "b/c"}', "/a/b%2Fc/"),
        ("/{shop}/a/{id}", '{"id": 2, "shop": "b"}', "/b/a/2"),
        ("/a/$N", "", f"/a/{MARKER}"),
    ],
)
def test_the_likeliest_path_of_an_object_comes_first(fetch, text, path):
    paths = Resource.parse("PUT /a/$N", fetch).paths(MARKER, Response(201, text))
    assert next(iter(paths.values())) == path


@pytest.mark.parametrize(
    "until, text, state",
    [
        ("state=paid", '{"n": 7100001, "state": "paid"}', State.PRESENT),
        ("state=paid", '{"n": 7100001, "state": "new", "next": ["paid"]}', State.UNFINISHED),
        ("state=paid", '{"n": 7100001, "last": {"state": "paid"}}', State.UNFINISHED),
        ("order.state=paid", '{"order": {"n": 7100001, "state": "paid"}}', State.PRESENT),
        ("paid=true", '{"n": "7100001", "paid": true}', State.PRESENT),
        ("paid=true", '{"n": 7100001, "paid": "1"}', State.PRESENT),
        ("paid=true", '{"n": 7100001, "paid": false}', State.UNFINISHED),
        ("paid=true", '{"n": 7100001, "paid": {"at": null}}', State.UNFINISHED),
        ("paid", "order 7100001 is paid.", State.PRESENT),
        ("paid", "order 7100001 is unpaid", State.UNFINISHED),
        ("state=paid", '{"n": 71000012, "state": "paid"}', State.OTHER),
    ],
)
def test_an_object_needs_its_own_marker_and_the_value_of_until(until, text, state):
    resource = replace(Resource.parse("POST /a n=$N", "/a/{id}"), until=Until(until))
    assert resource.state_of(MARKER, Response(200, text)) is state


@pytest.mark.parametrize(
    "text, state", [("", State.UNCLEAR), ('{"n": 71', State.UNCLEAR), ('{"n": 71}', State.OTHER)]
)
def test_a_body_without_a_length_is_judged_only_if_it_is_whole(text, state):
    resource = Resource.parse("POST /a n=$N", "/a/{id}")
    assert resource.state_of(MARKER, Response(200, text, has_length=False)) is state
