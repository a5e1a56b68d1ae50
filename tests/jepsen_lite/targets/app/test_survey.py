"""What the survey finds out about an application, and how it reports what it leaves out."""

from dataclasses import replace

import pytest

from jepsen_lite import Refused, Untestable
from jepsen_lite.checkers.objects import State
from jepsen_lite.outcome.gaps import GapEffect
from jepsen_lite.targets.app.http import Call
from jepsen_lite.targets.app.resources import Until
from jepsen_lite.targets.app.session import ServerError
from tests.jepsen_lite.targets.app.notes import (
    FIELDS,
    Notes,
    paths_of,
    serving,
    survey_of,
    surveyed,
    taking,
)
from tests.jepsen_lite.targets.app.shop import Shop

ANN = "ann:open:sesame"


@pytest.fixture
def shop(tmp_path):
    """Yield the class of a running shop, and its node."""
    handler = type("Handler", (Shop,), {"database": tmp_path / "shop.db", "token": "first"})
    with serving(handler) as node:
        yield handler, node


def test_a_survey_says_what_it_uses_and_logs_in_again(shop):
    (handler, node), lines = shop, []
    survey = survey_of(node, lines, login=ANN)
    actions = "POST /authors/{id}/prizes, POST /mail, POST /token"
    assert lines == [
        f"not sending {actions}: no GET fetches what it creates",
        "using POST /authors, and GET /authors/{id}",
        "using POST /books, and GET /books/{book_id}",
    ]
    handler.token = "second"
    assert survey.session.fetch(survey.samples[0]) is State.PRESENT


def test_a_401_is_no_loss(shop):
    handler, node = shop
    survey = survey_of(node, headers={"Authorization": "Bearer first"}, wanted=("authors/",))
    handler.token = "second"
    assert ([one.resource.name for one in survey.samples], survey.total) == (["/authors"], 2)
    with pytest.raises(Refused, match="401"):
        survey.session.fetch(survey.samples[0])


@pytest.mark.parametrize(
    "choices, message",
    [
        ({"login": ANN, "wanted": ("/authors", "/mail")}, "/mail: the description has no such"),
        ({}, "log in with"),
        ({"login": "ann:x"}, "check --login"),
        ({"login_request": Call.parse("POST /token {}")}, "neither a token nor a cookie: 400"),
        ({"headers": {"Authorization": "sesame"}}, r'/books: it got 401 "no entry with \*\*\*"'),
        ({"openapi": "/api.json"}, "no OpenAPI description at /api.json"),
        ({"login": ANN, "until": Until("done")}, "as in --until status=done"),
        ({"login": ANN, "until": Until("state=done")}, "no object was seen with --until"),
    ],
)
def test_the_advice_fits_the_mistake(shop, choices, message):
    with pytest.raises(Untestable, match=message):
        survey_of(shop[1], **choices)


def test_a_redirect_counts_only_if_it_leads_to_the_object(shop):
    handler, node = shop
    survey = survey_of(node, login=ANN)
    ours, other = survey.samples
    handler.redirects = {"/job": f"http://elsewhere.example{ours.path}", "/denied": other.path}

    assert survey.session.fetch(replace(ours, path="/job")) is State.PRESENT
    with pytest.raises(ServerError, match="303"):
        survey.session.fetch(replace(ours, path="/denied"))


class Odd(Notes):
    """Its notes are correct. A subclass changes its second resource."""

    paths = paths_of("/notes") | paths_of("/odd", "patch", "delete")

    def post(self, body):
        return self.post_odd(body) if self.path == "/odd" else super().post(body)

    post_odd = Notes.post


class StoresNothing(Odd):
    def post_odd(self, _body):
        return 201, {"id": 99}


class CrashesWithoutItsObject(StoresNothing):
    def get(self, name):
        return (200, self.shown(name)) if "odd" in self.path else super().get(name)


class StoresNoField(Odd):
    def post_odd(self, body):
        return Notes.post(self, dict.fromkeys(body))


class HidesItsFields(Odd):
    def post_odd(self, _body):
        return Notes.post(self, {"state": "new"})


class Replaces(Odd):
    def post_odd(self, body):
        return self.put("99", body)


class HasABrokenSchema(Odd):
    paths = Odd.paths | {"/odd": {"post": taking({"properties": 7, "required": ["a"]})}}


class RefersToAFile(Odd):
    paths = Odd.paths | {"/odd": {"post": {"requestBody": {"$ref": "file:///etc/hostname"}}}}


class IsNested(Notes):
    paths = paths_of("/notes") | {"/notes/{id}/tags": {"post": {}}, "/tags/{id}": {"get": {}}}


class DeletesSoftly(Odd):
    def delete(self, name, _body):
        return self.patch(name, {"deleted": True})


class IgnoresUpdates(Odd):
    def patch(self, _name, _body):
        return 200, {}


class ResetsOtherFields(Odd):
    def patch(self, name, body):
        """A new title changes the text, as it may change a slug."""
        return super().patch(name, body | {"text": "derived"} if "title" in body else body)


@pytest.mark.parametrize(
    "application, subject, effect, reason",
    [
        (StoresNothing, "/odd", GapEffect.VOIDS, "GET /odd/99 does not show its marker: 404"),
        (CrashesWithoutItsObject, "/odd", GapEffect.VOIDS, "no response"),
        (StoresNoField, "/odd", GapEffect.VOIDS, "never appeared"),
        (HidesItsFields, "/odd", GapEffect.NARROWS, "none of the fields"),
        (Replaces, "/odd", GapEffect.NARROWS, "replaces the first"),
        (HasABrokenSchema, "/odd", GapEffect.NARROWS, "its schema"),
        (RefersToAFile, "/odd", GapEffect.NARROWS, "refers to another file"),
        (IsNested, "/notes/{id}/tags", GapEffect.NARROWS, "belongs to another object"),
        (DeletesSoftly, "DELETE /odd/{id}", GapEffect.NARROWS, "never showed"),
        (IgnoresUpdates, "PATCH /odd/{id}", GapEffect.NARROWS, "never showed"),
        (ResetsOtherFields, "PATCH /odd/{id}", GapEffect.NARROWS, "resets another"),
    ],
)
def test_what_is_left_out_is_a_gap_and_spares_the_rest(application, subject, effect, reason):
    with surveyed(application()) as survey:
        (gap,) = survey.gaps
    assert (gap.subject, gap.effect, reason in gap.reason) == (subject, effect, True), gap
    assert (survey.samples[0].resource.name, survey.total) == ("/notes", 2)


@pytest.mark.parametrize(
    "created",
    [
        lambda name: (201, {"author": {"id": 1}}, {"Location": f"http://shop/notes/{name}"}),
        lambda name: (201, {"id": 1, "data": {"key": name}}),
        lambda name: (200, {"url": f"http://shop/notes/{name}"}),
        lambda name: (200, int(name)),
    ],
)
def test_the_id_is_whatever_leads_to_two_objects(created):
    class Application(Notes):
        paths = paths_of("/notes")

        def post(self, body):
            return created(str(super().post(body)[1]["id"]))

    with surveyed(Application()) as survey:
        assert survey.session.create(survey.samples[0].resource, 7_100_000).path == "/notes/3"


def test_a_survey_that_runs_out_of_time_says_so():
    with surveyed(Notes(), seconds=-1) as survey:
        assert [(gap.subject, gap.effect) for gap in survey.gaps] == [
            ("edits of /notes", GapEffect.NARROWS)
        ]


def test_a_server_may_need_fields_that_its_description_calls_optional():
    class Application(Notes):
        paths = paths_of("/notes")
        paths["/notes"]["post"] = paths["/notes/{id}"]["put"] = taking({"properties": FIELDS})

        def handle(self, method, body):
            is_whole = body is None or body.keys() == FIELDS.keys()
            return super().handle(method, body) if is_whole else (500, {})

    with surveyed(Application()) as survey:
        assert ([one.method for one in survey.samples[0].resource.changes], survey.gaps) == (
            ["PUT"],
            [],
        )


def test_swagger_2_is_found_at_a_frameworks_path():
    class Application(Notes):
        place = "/v2/api-docs"

        def describe(self):
            body = {"parameters": [{"in": "body", "schema": {"$ref": "#/definitions/Note"}}]}
            paths = {"/notes": {"post": body}, "/notes/{id}": {"get": {}, "put": body}}
            definitions = {"Note": {"properties": {"id": {"type": "integer"}, **FIELDS}}}
            return {"swagger": "2.0", "basePath": "/v2", "paths": paths, "definitions": definitions}

    with surveyed(Application()) as survey:
        (sample,) = survey.samples
    assert (sample.path, [one.method for one in sample.resource.changes]) == (
        "/v2/notes/1",
        ["PUT"],
    )


@pytest.mark.parametrize(
    "granted, header, value",
    [
        (({"refreshToken": "r", "user": {"accessToken": "t"}},), "Authorization", "Bearer t"),
        (({}, {"Authorization": "JWT t"}), "Authorization", "JWT t"),
        (({}, {"Set-Cookie": "session=t; HttpOnly"}), "Cookie", "session=t"),
    ],
)
def test_a_login_request_may_return_a_token_or_a_cookie(granted, header, value):
    class Application(Notes):
        paths = paths_of("/notes")

        def handle(self, method, body):
            if body == {"password": "sesame"}:
                return 200, *granted
            return super().handle(method, body) if self.headers[header] == value else (401, {})

    login = Call.parse('POST /login {"password": "sesame"}')
    with surveyed(Application(), login_request=login) as survey:
        assert survey.session.fetch(survey.samples[0]) is State.PRESENT
