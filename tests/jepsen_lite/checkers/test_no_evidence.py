"""A history in which nothing succeeded never gets a plain pass."""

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
def test_an_empty_history_has_no_plain_pass_under_any_model(tmp_path, model):
    check = check_history(load_history(write(tmp_path), model), model)

    assert check.valid.with_gaps(check.gaps, fail_on_gaps=True) is Verdict.UNKNOWN


@pytest.mark.parametrize("end", ["fail", "info", "ok"])
def test_only_a_success_is_evidence_for_a_model_a_step_function_or_an_invariant(tmp_path, end):
    history = load_history(write(tmp_path, ("acquire", end)), "mutex")

    for check in (
        check_history(history, "mutex"),
        check_model(history, lambda state, _: state),
        with_invariants(None, history, [lambda _: True]),
    ):
        assert check.valid is Verdict.TRUE
        assert [gap.code for gap in check.gaps] == [GapCode.NO_EVIDENCE] * (end != "ok")


@pytest.mark.parametrize("end", ["fail", "ok"])
@pytest.mark.parametrize(
    "flags, code, start, badge",
    [([], 0, "Linearizable", "Passed in part"), (["--fail-on-gaps"], 2, "Unknown", "Unknown")],
)
def test_a_register_that_was_never_read_shows_its_gap(
    tmp_path, capsys, end, flags, code, start, badge
):
    path, page = write(tmp_path, ("write", end)), tmp_path / "page.html"

    with pytest.raises(SystemExit) as exited:
        main(["check", "-m", "register", str(path), "--report", str(page), *flags])

    [line] = capsys.readouterr().out.splitlines()
    assert exited.value.code == code
    assert line.startswith(start)
    assert line.endswith("[no-evidence]")
    assert f">{badge}<" in page.read_text()
