"""A summary fits a screen, says each thing once, and leaves the rest to `--verbose`."""

import shutil
from pathlib import Path

import pytest

from jepsen_lite.machine.disks.values import FileLoss, Losses
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Finding, Verdict, check_with_gaps, doubted
from jepsen_lite.report.summary import report_run
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.run_checks.results import Results
from tests.jepsen_lite.report.foreign import Run, failed
from tests.jepsen_lite.report.forgetful import MODELS, checked, forgetful
from tests.jepsen_lite.report.reading import fits_a_screen, one, parse, rows, text

FOLDER = Path("runs/20270101T120000Z-2374925328")
REPEAT = (
    "jepsen-lite run --target my_service.py:Service --workload set --faults all --nodes 3 "
    "--rate 50 --time-limit 60 --seed 2374925328"
)
PASSED = Check("set", Verdict.TRUE, "Nothing was lost.")
ROUTINE = [Check(f"check-{number}", Verdict.TRUE, "all was well") for number in range(11)]
UNTESTED = [Gap(GapCode.METHOD_LIMIT, f"case {n}", f"limit {n}") for n in range(11)]
STUCK = Gap(GapCode.NO_RECOVERY, "recovery", "n2 was not ready within 30 s")
STOPPED = [
    check_with_gaps(name, [Gap(GapCode.STOPPED, "run", STUCK.reason)])
    for name in ("load", "faults")
]


@pytest.fixture(autouse=True)
def _in_a_project(tmp_path, monkeypatch):
    """Give the printed paths a usual length, wherever the test runs."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(Path, "absolute", lambda path: "/srv/projects/src/service" / path)


@pytest.fixture
def run():
    run = Run(repeat=REPEAT)
    for number in range(25):
        run.fault(f"some-kind-{number}", "n1", number, number + 0.5)
    return run


def summarize(run, *checks, gaps=()):
    results = Results((*checks, *ROUTINE), None, gaps=(*gaps, *UNTESTED))
    stored = results.to_json()
    run.write(FOLDER, *results.checks, headline=stored["headline"], gaps=stored["gaps"])
    summary, verbose = report_run(FOLDER), report_run(FOLDER, verbose=True)
    assert fits_a_screen(summary), summary
    assert summary.startswith(f"{results.headline}\n")
    assert f"\nrepeat: {REPEAT}\n" in summary
    assert "\nreport: file://" in summary
    assert summary.splitlines()[-1].startswith(f"verdict: {results.valid.value}, ")
    for detail in ("all was well", "case 10: limit 10"):
        assert detail not in summary
        assert detail in verbose
        assert detail in (FOLDER / "report.html").read_text()
    return summary


def lost(run):
    lines = run.lines(run.operation(0, "add", 1, 2), run.operation(0, "read", None, 30, result=[]))
    return Finding("lost", "1 write was lost.", lines, ("The read did not return it.",))


def test_a_pass_says_what_it_survived_and_counts_what_was_not_tested(run):
    summary = summarize(run, PASSED, gaps=[Gap(GapCode.NOT_SELECTED, "power-loss")])

    assert "\n  Nothing was lost.\n  25 of 25 faults reached the system: some-kind-0, " in summary
    assert "\nnot tested: 12 faults and cases, including power-loss. " in summary


def test_every_gap_of_a_partial_pass_is_printed_even_if_it_does_not_fit(run):
    gaps = [Gap(GapCode.OUT_OF_REACH, "loss", f"reason {number}") for number in range(30)]

    assert summarize(run, PASSED, gaps=gaps[:3]).count("\ngap: ") == 3
    run.write(FOLDER, PASSED, gaps=[gap.to_json() for gap in gaps])
    assert report_run(FOLDER).count("\ngap: ") == 30


def test_an_unknown_run_gives_its_reason_once_and_then_the_remedy(run):
    summary = summarize(run, PASSED, *STOPPED, check_with_gaps("recovery", [STUCK]))

    assert summary.count(STUCK.reason) == 1
    assert "\ninconclusive checks: load, faults, recovery\n" in summary
    assert f"\ninconclusive: recovery: {STUCK.remedy}. [no-recovery]\n" in summary
    assert PASSED.message not in summary


def test_a_doubtful_finding_is_still_shown(run):
    summary = summarize(run, doubted(failed(lost(run)), STUCK))

    assert summary.count(STUCK.reason) == 1
    assert "\n  set: this finding is not certain: The set is wrong.\n" in summary


def test_a_violation_omits_what_follows_from_stopping_but_not_another_problem(run):
    unread = check_with_gaps("final", [Gap(GapCode.FINAL_STATE_UNREAD, "n3", "n3 was not read")])
    no_turn = Gap(GapCode.NOT_REACHED, "bridge")

    summary = summarize(run, failed(lost(run)), *STOPPED, unread, gaps=[no_turn])

    assert summary.count("1 write was lost") == 1
    assert "add 1: ok (history line 1)" in summary
    assert "not tested" not in summary
    for output in (summary, (FOLDER / "report.html").read_text()):
        assert "n3 was not read" in output
        assert STUCK.reason not in output
        assert "bridge" not in output


@pytest.mark.parametrize("code", [GapCode.LOW_LOAD, GapCode.NO_EFFECT])
def test_a_check_with_too_little_to_check_is_prominent_only_without_a_violation(run, code):
    quiet = check_with_gaps("once", [Gap(code, "once", "nothing happened")])

    assert "nothing happened" in summarize(run, PASSED, quiet)
    assert "nothing happened" in text(one(parse(FOLDER / "report.html"), "header"))

    assert "inconclusive" not in summarize(run, failed(lost(run)), quiet)
    page = parse(FOLDER / "report.html")
    assert "nothing happened" not in text(one(page, "header"))
    assert ["once", "unknown", "nothing happened"] in rows(page)
    assert "nothing happened" in report_run(FOLDER, verbose=True)


def test_a_further_finding_keeps_its_reservation(run):
    first = lost(run)
    late = Finding("stale", "1 is missing.", first.operations, ("Why.", "It may only be late."))
    check = Check("set", Verdict.FALSE, "Wrong. It may only be late.", findings=(first, late))

    assert "\nAlso: 1 is missing.\n  It may only be late.\n" in summarize(run, check)


def test_a_power_loss_of_many_files_and_nodes_fits_with_its_cause(run):
    losses = Losses(tuple(FileLoss(f"log-{number}", 7) for number in range(9)))
    number = run.power_loss(3, n1=losses, n2=losses, n3=losses)
    (FOLDER / f"nodes/n1/images/fault-{number}").mkdir(parents=True)

    summary = summarize(run, failed(lost(run)))

    for part in ("did not return it", "log-0: lost 7 bytes", "disk image: ", "does not prove"):
        assert part in summary


@pytest.mark.parametrize("model", MODELS)
def test_the_proof_of_each_model_fits(model):
    run, guilty, _ = forgetful(model, 0)
    run.settings["repeat"] = REPEAT

    summary = report_run(checked(run, FOLDER))

    assert fits_a_screen(summary), summary
    assert f"log-{guilty}" in summary


@pytest.mark.long
def test_a_real_finding_at_a_message_fits():
    shutil.unpack_archive(Path(__file__).parents[1] / "run/sweep/run-0.6.0.zip", FOLDER)
    check_run(FOLDER)

    assert fits_a_screen(report_run(FOLDER))
