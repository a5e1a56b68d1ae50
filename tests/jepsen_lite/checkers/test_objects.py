"""The model `objects`: an acknowledged object is there at once, unless it may take its time."""

import pytest

from jepsen_lite import Verdict
from jepsen_lite.checkers import check_history
from jepsen_lite.checkers.registry import load_history
from tests.jepsen_lite.workload.catalogue.histories import Op, history_of, in_sequence

PROMPT = {"status": 201, "late": False}
UNTIL = {"status": 201, "late": True}
ACCEPTED = {"status": 202, "late": True}


def check(created, states):
    """Check one object, whose last read is final."""
    *early, last = states.split()
    reads = [Op("read", result=state, key=1) for state in early]
    final = Op("read", result=last, key=1, extra={"final": True})
    operations = in_sequence(Op("create", "/orders", created, key=1), *reads, final)
    return check_history(history_of(operations, "objects")[0], "objects")


@pytest.mark.parametrize(
    "created, states, kinds",
    [
        (PROMPT, "present present", []),
        (PROMPT, "missing present", ["stale"]),
        (PROMPT, "present missing", ["lost"]),
        (PROMPT, "present other", ["lost"]),
        (PROMPT, "unclear present", []),
        (PROMPT, "present unclear", ["lost"]),
        (PROMPT, "present twice", ["duplicated"]),
        (UNTIL, "missing unfinished present", []),
        (UNTIL, "present unfinished", []),
        (UNTIL, "unfinished unfinished", ["stuck"]),
        (UNTIL, "missing missing", ["vanished"]),
        (ACCEPTED, "missing present", []),
        (ACCEPTED, "missing missing", ["stuck"]),
        (ACCEPTED, "present missing", ["vanished"]),
    ],
    ids=str,
)
def test_each_promise(created, states, kinds):
    result = check(created, states)
    assert [found.kind for found in result.findings] == kinds
    assert result.valid is (Verdict.FALSE if kinds else Verdict.TRUE)


def test_a_pass_says_which_promise_it_has_checked():
    assert "of /orders was there at once and at the end" in check(PROMPT, "present").message
    assert "at once" not in check(ACCEPTED, "present").message


def step(method, marker=None, **flags):
    return {"kind": f"{method} /a/{{id}}", "request": f"{method} /a/1", "marker": marker, **flags}


PATCHES = [step("PATCH", 2), step("PATCH", 3)]
PUTS = [step("PUT", 2, is_whole=True), step("PUT", 3, is_whole=True)]
GUARDED = [one | {"is_guarded": True} for one in PATCHES]
DELETE = step("DELETE")


@pytest.mark.parametrize(
    "steps, statuses, shown, kind",
    [
        (PATCHES, [200, 200], [2, 3], None),
        (PATCHES, [200, 200], [1, 3], "lost-update"),
        (PATCHES, [200, None], [1, 3], "lost-update"),
        (PATCHES, [409, 200], [1, 3], None),
        (PATCHES, [409, 200], [2, 3], None),
        (PATCHES, [200, 200], [1], "outdated"),
        (PATCHES, None, [1], None),
        (PATCHES, None, [], "lost"),
        (PUTS, [200, 200], [2], None),
        (PUTS, [200, 500], [3], None),
        (PUTS, [200, 200], [1], "outdated"),
        (GUARDED, [200, 412], [2], None),
        (GUARDED, [200, 200], [2, 3], "lost-update"),
        ([DELETE, step("GET")], [204, 200], [], None),
        ([DELETE, step("GET")], [204, 200], [1], "undeleted"),
        ([DELETE], None, [1], None),
        ([PATCHES[0], DELETE], [200, 500], [], None),
        ([PATCHES[0], DELETE], [200, 204], [1, 2], "lost-update"),
        ([PUTS[0], DELETE], [201, 204], [2], None),
        ([PUTS[0], DELETE], [404, 204], [1], "undeleted"),
    ],
)
def test_only_the_end_of_an_edit_is_judged(steps, statuses, shown, kind):
    operations = in_sequence(
        Op("create", "/a", PROMPT, key=1),
        Op("edit", steps, statuses, "ok" if statuses else "info", key=1),
        Op("read", result=[1], key=1),
        Op("read", result=shown, key=1, extra={"final": True}),
    )
    history = history_of(operations, "objects")[0]

    strict = check_history(history, "objects")
    lenient = check_history(history, "objects", allow_lost_updates=True)

    assert [found.kind for found in strict.findings] == [kind] * bool(kind)
    assert (lenient.valid is Verdict.TRUE) == (kind in {None, "lost-update"})


def test_a_kind_of_write_that_was_never_checked_is_a_gap():
    operations = in_sequence(
        Op("create", "/a", PROMPT | {"kind": "POST /a"}, key=1),
        Op("read", result="present", key=1, extra={"final": True}),
    )
    history = history_of(operations, "objects")[0]

    result = check_history(history, "objects", resources=3, writes=["POST /a", "POST /b"])

    assert [gap.subject for gap in result.gaps] == ["POST /b"]
    assert result.message.startswith("It tested 1 of 3 resources.")


STORED = """\
{"process":0,"type":"invoke","f":"create-twice","key":7,"value":"/a"}
{"process":0,"type":"ok","f":"create-twice","key":7,"value":{"kind":"POST /a","status":201}}
{"process":0,"type":"invoke","f":"create","key":1,"value":"/a"}
{"process":0,"type":"ok","f":"create","key":1,"value":{"kind":"POST /a","status":201}}
{"process":0,"type":"invoke","f":"edit","key":1,"value":[{"kind":"PUT /a","request":"","marker":2}]}
{"process":0,"type":"ok","f":"edit","key":1,"value":[200]}
{"process":1,"type":"invoke","f":"read","key":1,"value":null,"final":true}
{"process":1,"type":"ok","f":"read","key":1,"value":[1],"final":true}
{"process":1,"type":"invoke","f":"read","key":7,"value":null,"final":true}
{"process":1,"type":"ok","f":"read","key":7,"value":"twice","final":true}
"""


def test_a_stored_history_keeps_its_findings(tmp_path):
    (path := tmp_path / "history.jsonl").write_text(STORED)
    result = check_history(load_history(path, "objects"), "objects")
    assert [found.kind for found in result.findings] == ["duplicated", "outdated"]
