"""A history passes only if it has the evidence that its model needs."""

import json
from pkgutil import resolve_name

import pytest

from jepsen_lite import GapCode, Verdict
from jepsen_lite.checkers import load_history
from jepsen_lite.checkers.invariants import with_invariants
from jepsen_lite.cli import main
from jepsen_lite.model_table import CHECKERS
from tests.jepsen_lite.workload.catalogue.histories import (
    Op,
    final,
    history_of,
    in_sequence,
    run_checker,
)


def write(folder, *operations):
    events = (
        {"process": process, "type": kind, "f": f, "value": 1}
        for process, (f, end) in enumerate(operations)
        for kind in ("invoke", end)
    )
    (path := folder / "history.json").write_text("".join(f"{json.dumps(x)}\n" for x in events))
    return path


@pytest.mark.parametrize("end", ["fail", "info", "ok"])
def test_only_a_success_is_evidence_for_an_invariant(tmp_path, end):
    history = load_history(write(tmp_path, ("acquire", end)), "mutex")

    check = with_invariants(None, history, [lambda _: True])

    assert check.valid is (Verdict.TRUE if end == "ok" else Verdict.UNKNOWN)
    assert [gap.code for gap in check.gaps] == [GapCode.NOTHING_OBSERVED] * (end != "ok")


@pytest.mark.parametrize("checker", CHECKERS, ids=lambda checker: checker.name)
def test_a_checker_needs_evidence_even_if_it_is_called_directly(checker):
    check = resolve_name(checker.function)(history_of([], checker.name)[0])

    assert [gap.code for gap in check.gaps] == [GapCode.NOTHING_OBSERVED]
    assert check.valid is Verdict.UNKNOWN


@pytest.mark.parametrize("end", ["fail", "ok"])
def test_a_register_that_was_never_read_is_unknown(tmp_path, capsys, end):
    path, page = write(tmp_path, ("write", end)), tmp_path / "page.html"

    with pytest.raises(SystemExit) as exited:
        main(["check", "-m", "register", str(path), "--report", str(page)])

    [line] = capsys.readouterr().out.splitlines()
    assert exited.value.code == 2
    assert line.startswith("Unknown")
    assert line.endswith("[nothing-observed]")
    assert ">Unknown<" in page.read_text()


def refused(f, value=None, key=None):
    return Op(f, value, type="fail", key=key)


def txn(*steps):
    return Op("txn", list(steps))


def test_every_model_declares_some_evidence():
    assert all(checker.needs for checker in CHECKERS)


BALANCES = {"0": 5, "1": 5}
TRANSFER = {"from": 0, "to": 1, "amount": 1}


@pytest.mark.parametrize(
    "model, operations",
    [
        ("register", [refused("write", 1), Op("read")]),
        ("register", [Op("read"), Op("write", 1)]),
        ("register", [Op("write", 1, type="info"), Op("read")]),
        ("cas-register", [Op("cas", (1, 2), type="fail", error="mismatch")]),
        ("kv", [refused("write", 1, "a"), Op("delete", key="a"), Op("read", key="a")]),
        ("kv", [Op("write", 1, key="a"), Op("read", key="b")]),
        ("kv-append", [Op("append", "x", key="a"), refused("get", key="a")]),
        ("kv-append", [Op("append", "x", key="a"), Op("get", result="", key="b")]),
        ("multi-register", [txn(["write", "x", 1]), txn(["read", "x", None])]),
        ("mutex", [Op("acquire"), refused("release"), refused("acquire")]),
        ("counter", [refused("add", 1), refused("add", 1), Op("read", result=0)]),
        ("counter", [Op("read", result=0), Op("add", 1), Op("add", 1)]),
        (
            "bank",
            [Op("read", result=BALANCES), Op("transfer", TRANSFER), Op("read", result=BALANCES)],
        ),
        ("g-counter", [final("n1", 0), Op("add", 1)]),
        ("unique-ids", [Op("generate", result=1), refused("generate")]),
        (
            "list-append",
            [refused("txn", [["append", "x", 1]]), txn(["r", "x", []]), txn(["r", "x", []])],
        ),
    ],
)
def test_half_of_a_test_is_unknown(model, operations):
    check = run_checker(model, in_sequence(*operations))

    assert check.valid is Verdict.UNKNOWN
    assert {gap.code for gap in check.gaps} == {GapCode.NOTHING_OBSERVED}


@pytest.mark.parametrize(
    "model, operations",
    [
        ("register", [Op("write", 1, type="info"), Op("read", result=1)]),
        ("cas-register", [Op("cas", (None, 1)), Op("cas", (1, 2))]),
        (
            "kv-append",
            [Op("put", "x", key="a"), Op("get", result="x", key="a"), Op("put", "y", key="b")],
        ),
        ("counter", [Op("add", 1), Op("add", -1), Op("read", result=0)]),
    ],
)
def test_unusual_evidence_is_enough(model, operations):
    check = run_checker(model, in_sequence(*operations))

    assert (check.valid, check.gaps) == (Verdict.TRUE, ())


@pytest.mark.parametrize(
    "model, operations",
    [
        ("counter", [Op("add", 1)]),
        ("counter", [refused("add", 1), Op("read", result=0)]),
        ("bank", [Op("read", result=BALANCES)]),
    ],
)
def test_half_of_a_test_that_jepsen_accepts_passes_only_in_part(model, operations):
    check = run_checker(model, in_sequence(*operations))

    assert check.valid is Verdict.TRUE
    assert check.valid.with_gaps(check.gaps, fail_on_gaps=True) is Verdict.UNKNOWN


@pytest.mark.parametrize(
    "end, valid", [([], Verdict.UNKNOWN), ([Op("drain", result=[])], Verdict.FALSE)]
)
def test_a_value_is_lost_only_if_the_queue_was_drained(end, valid):
    operations = in_sequence(Op("enqueue", 1), Op("enqueue", 2), Op("dequeue", result=1), *end)

    assert run_checker("total-queue", operations).valid is valid
