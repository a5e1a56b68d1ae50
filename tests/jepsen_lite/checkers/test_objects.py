"""The model `objects`: an acknowledged object is there at once, unless it may take its time."""

import pytest

from jepsen_lite import Verdict
from jepsen_lite.checkers import check_history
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
