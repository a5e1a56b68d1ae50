"""A history in which nothing succeeded never passes."""

import json

import pytest

from jepsen_lite import GapCode, Verdict
from jepsen_lite.checkers import check_history, check_model, load_history
from jepsen_lite.checkers.invariants import with_invariants
from jepsen_lite.cli import main
from jepsen_lite.model_table import CHECKERS


def write(folder, *operations):
    events = (
        {"process": process, "type": kind, "f": f, "value": 1}
        for process, (f, end) in enumerate(operations)
        for kind in ("invoke", end)
    )
    (path := folder / "history.json").write_text("".join(f"{json.dumps(x)}\n" for x in events))
    return path


@pytest.mark.parametrize("model", [one.name for one in CHECKERS])
def test_an_empty_history_does_not_pass_under_any_model(tmp_path, model):
    check = check_history(load_history(write(tmp_path), model), model)

    assert check.valid is Verdict.UNKNOWN


@pytest.mark.parametrize("end", ["fail", "info", "ok"])
def test_only_a_success_is_evidence_for_a_model_a_step_function_or_an_invariant(tmp_path, end):
    history = load_history(write(tmp_path, ("acquire", end)), "mutex")

    for check in (
        check_history(history, "mutex"),
        check_model(history, lambda state, _: state),
        with_invariants(None, history, [lambda _: True]),
    ):
        assert check.valid is (Verdict.TRUE if end == "ok" else Verdict.UNKNOWN)
        assert [gap.code for gap in check.gaps] == [GapCode.NOTHING_OBSERVED] * (end != "ok")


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
