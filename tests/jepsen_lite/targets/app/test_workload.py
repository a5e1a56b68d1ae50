"""The workload finds each planted bug, and accuses no correct application."""

import pytest

from jepsen_lite import Verdict
from jepsen_lite.targets.app.resources import Resource
from tests.jepsen_lite.targets.app.notes import FIELDS, Notes, paths_of, taking, verdict_of


class SavesWholeRows(Notes):
    """After the survey, each update has loaded its row before the other request saved it."""

    paths = paths_of("/notes", "patch")

    def patch(self, name, body):
        loaded = self.keys.setdefault(name, self.rows[name])
        return self.put(name, (loaded if self.is_surveyed else self.rows[name]) | body)


class NeverInvalidates(Notes):
    paths = paths_of("/notes", "patch")

    def get(self, name):
        return self.keys.setdefault(name, super().get(name))


class KeepsDeletedCopies(NeverInvalidates):
    paths = paths_of("/notes", "delete")


class IgnoresKeys(Notes):
    paths = paths_of("/notes", post=["Idempotency-Key"])

    def post(self, body):
        self.keys.clear()
        return super().post(body)


class LosesAField(Notes):
    paths = paths_of("/notes")

    def post(self, body):
        return super().post(body | {"text": None} if self.is_surveyed else body)


class EchoesThePath(Notes):
    """It responds to any id, and stores nothing after the survey."""

    paths = paths_of("/notes")

    def post(self, body):
        if not self.is_surveyed:
            self.rows[body["title"]] = "kept " + body["text"]
        return 201, {"id": body["title"]}

    def get(self, name):
        return 200, {"id": name, "value": self.rows.get(name)}


class ComparesTags(Notes):
    paths = paths_of("/notes", "patch", "delete", edit=["If-Match"])

    def tag(self, name):
        return f'"{hash(str(self.rows.get(name)))}"'

    def get(self, name):
        return *super().get(name), {"ETag": self.tag(name)}

    def is_current(self):
        return self.headers["If-Match"] == self.tag(self.path.rpartition("/")[2])

    def handle(self, method, body):
        is_stale = method in {"PATCH", "DELETE"} and not self.is_current()
        return (412, {}) if is_stale else super().handle(method, body)


class ComparesTagsTooEarly(ComparesTags):
    def is_current(self):
        return self.is_surveyed or super().is_current()


class ComparesVersions(Notes):
    """Only a read shows the version."""

    paths = paths_of("/notes")
    paths["/notes/{id}"]["patch"] = taking(
        {"properties": {"version": {"type": "integer"}, **FIELDS}, "required": ["version"]}
    )

    def post(self, body):
        return 201, {"id": super().post(body | {"version": 1})[1]["id"]}

    def patch(self, name, body):
        if body["version"] != self.rows[name]["version"]:
            return 409, {}
        return super().patch(name, body | {"version": body["version"] + 1})


class RecreatesWithPut(Notes):
    paths = paths_of("/notes", "put", "delete")

    def handle(self, method, body):
        name = self.path.rpartition("/")[2]
        return self.put(name, body) if method == "PUT" else super().handle(method, body)


class ReusesIds(Notes):
    def post(self, body):
        self.ids = iter([max(map(int, self.rows), default=0) + 1])
        return super().post(body)


class HasANestedId(Notes):
    paths = paths_of("/notes")

    def shown(self, name):
        return {"author": {"id": 1}, "number": int(name), **self.rows[name]}


@pytest.mark.parametrize(
    "application, kind",
    [
        (SavesWholeRows, "lost-update"),
        (NeverInvalidates, "outdated"),
        (KeepsDeletedCopies, "undeleted"),
        (IgnoresKeys, "duplicated"),
        (LosesAField, "lost"),
        (EchoesThePath, "lost"),
        (ComparesTagsTooEarly, "lost-update"),
    ],
)
def test_a_planted_bug_is_found(application, kind):
    check, gaps = verdict_of(application())
    assert ([found.kind for found in check.findings], gaps) == ([kind], [])


@pytest.mark.parametrize(
    "application",
    [
        Notes,
        *(
            pytest.param(one, marks=pytest.mark.long)
            for one in (ComparesTags, ComparesVersions, RecreatesWithPut, ReusesIds, HasANestedId)
        ),
    ],
)
def test_a_correct_application_passes_without_a_gap(application):
    check, gaps = verdict_of(application())
    assert (check.valid, check.gaps, gaps) == (Verdict.TRUE, (), [])
    assert "It tested 1 of 1 resource." in check.message


@pytest.mark.long
def test_a_lost_update_shows_both_requests_and_can_be_allowed():
    (found,) = verdict_of(SavesWholeRows())[0].findings
    requests, repair = found.explanation
    assert ('{"title": ' in requests, '{"text": ' in requests) == (True, True)
    assert "--allow-lost-updates" in repair

    allowed, _ = verdict_of(SavesWholeRows(), allows_lost_updates=True)
    assert (allowed.valid, "allowed lost update" in allowed.message) == (Verdict.TRUE, True)


@pytest.mark.long
def test_an_application_without_a_description_gets_the_usual_edits():
    application = NeverInvalidates()
    written = Resource.parse('POST /notes {"title": "$N"}', "/notes/{id}")
    check, _ = verdict_of(application, written=written)
    assert {found.kind for found in check.findings} == {"outdated", "undeleted"}


def test_without_isolation_nothing_is_updated_or_deleted():
    check, gaps = verdict_of(application := Notes(), may_edit=False)
    assert application.methods == {"GET", "POST"}
    assert [gap.subject for gap in gaps] == ["updates and deletions"]
    assert "No update or deletion was checked." in check.message
