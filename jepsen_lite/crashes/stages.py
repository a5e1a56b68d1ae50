"""The stages of a crash test: record, search, give the verdict, and look for advice."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import Final

from jepsen_lite.crashes import replay, sensitivity
from jepsen_lite.crashes.advice import advise
from jepsen_lite.crashes.causes import group
from jepsen_lite.crashes.checker import Checker
from jepsen_lite.crashes.findings import Findings
from jepsen_lite.crashes.first_run import record_run, refusal
from jepsen_lite.crashes.interruptions import interruptible
from jepsen_lite.crashes.options import Options
from jepsen_lite.crashes.page import write_page
from jepsen_lite.crashes.places import directory_under_test, is_default
from jepsen_lite.crashes.recorder import casts_doubt
from jepsen_lite.crashes.recording import Recording, SavedRecording
from jepsen_lite.crashes.result import CrashResult, write_results
from jepsen_lite.crashes.search import Search
from jepsen_lite.crashes.states import key_of
from jepsen_lite.machine.disks.boot import loaded_reader
from jepsen_lite.machine.probe import usable_cores
from jepsen_lite.outcome.gaps import LOSS_UNPROVEN, Gap, GapCode, GapEffect, in_order, with_effect
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.outcome.wording import describe_gap, headline_of, untested_sentences
from jepsen_lite.plan import CrashModel, InvalidPlan
from jepsen_lite.support.values import counted

FIRST_TIMEOUT: Final = 120.0
"""The default timeout of the setup, the run and the first check, in seconds."""


def perform(options: Options) -> CrashResult:
    """Run a crash test in a new run folder."""
    saved = _read(options.replay) if options.replay else None
    run, seconds = options.run, options.timeout or FIRST_TIMEOUT
    jobs = options.jobs or usable_cores()
    recorded_path = replay.recorded_path(saved) if saved else None
    is_confined = any(
        place and not is_default(place) for place in (options.directory, recorded_path)
    )
    with (
        interruptible(),
        directory_under_test(options, recorded_path) as (folder, place),
        closing(Checker(options.check, place, jobs, seconds, is_confined=is_confined)) as checker,
    ):
        options.progress("recording")
        began = time.monotonic()
        if run is not None:
            saved = record_run(
                run, options.setup, place, seconds, options.recorder, is_confined=is_confined
            )
        assert saved is not None
        run_seconds = options.timeout or _generous_timeout(began)
        saved.write(folder)
        if options.replay:
            saved = replay.adapt(saved, place)
        main = saved.under(CrashModel(options.crash_model))
        search = Search(checker, options)
        search.gaps += saved.gaps
        try:
            if not with_effect(saved.gaps, GapEffect.VOIDS):
                _search(main, checker, search, options, run_seconds)
        except KeyboardInterrupt:
            search.is_interrupted = True
        findings = Findings(group(search.failures), checker, folder)
        report = partial(_report, search, findings, options, folder, saved.recorder)
        try:
            search.gaps += checker.gaps()
            if findings.causes:
                options.progress("checking the failures again")
                _refuse_a_wrong_check(main, checker, search)
                findings.confirm()
            if (result := report()).failures and not search.is_interrupted:
                findings.causes = advise(findings.causes, checker, options, search.seen)
                findings.confirm()
                result = report()
        except KeyboardInterrupt:
            search.is_interrupted = True
            report()
            raise
        if search.is_interrupted:
            raise KeyboardInterrupt
        return result


def _read(folder: Path) -> SavedRecording:
    try:
        return SavedRecording.read(folder)
    except (OSError, ValueError) as error:
        raise InvalidPlan(f"cannot read the recording in {folder}: {error}") from None


def _generous_timeout(began: float) -> float:
    """Return the timeout for a program that has just run once, from the time *began*."""
    return 10 + 10 * (time.monotonic() - began)


def _search(
    main: Recording, checker: Checker, search: Search, options: Options, run_seconds: float
) -> None:
    """Search for failures. If there are none, find out whether the test could have failed."""
    began = time.monotonic()
    if (ended := checker.check_alone(main.final_disk().walk(), main.output())).status != 0:
        raise refusal("the check fails without a crash, on the files that the run left", ended)
    checker.seconds = options.timeout or _generous_timeout(began)
    passed = search.crash(main, options.states)
    if options.during_recovery:
        search.crash_recoveries(main, passed)
    if options.errors and options.run is not None:
        search.fail_calls(main, options.run, run_seconds)
    if not search.failures:
        options.progress("testing the check")
        search.gaps += sensitivity.probe_check(main, checker)


def _refuse_a_wrong_check(main: Recording, checker: Checker, search: Search) -> None:
    """Raise InvalidPlan if the check also fails without a crash."""
    files, output, _ = key_of(main.start.walk(), b"")
    is_suspect = any(failed.state.key[:2] == (files, output) for failed in search.failures)
    if is_suspect and (ended := checker.check_alone(main.start.walk(), b"")).status != 0:
        raise refusal(
            "the check fails without a crash, on the files from before the run",
            ended,
            "No program could pass. Make the run print a line once its work is safe, and "
            "make the check accept the old files while its input is empty.",
        )
    if (ended := checker.check_alone(main.final_disk().walk(), main.output())).status != 0:
        hint = "It must not depend on anything that it changes outside the directory."
        raise refusal("the check fails without a crash, when it runs again", ended, hint)


def _report(
    search: Search, findings: Findings, options: Options, folder: Path, recorder: str
) -> CrashResult:
    """Judge what has been found so far, write the reports, and pass the result to the caller."""
    failures, statistics = findings.save(), list(search.statistics)
    if hidden := len(findings.causes) - len(failures):
        statistics.append(
            f"The report leaves out {counted(hidden, 'unconfirmed kind')} of failure."
        )
    doubts = list(_doubts_about_failures(search, options)) if failures else []
    if search.is_interrupted and failures:
        statistics.append("The test was interrupted, so failures or advice may be missing.")
    elif search.is_interrupted:
        doubts.append(Gap(GapCode.STOPPED, "the search"))
    noticed = in_order([*doubts, *search.gaps, *findings.gaps])
    gaps = in_order([*noticed, *search.left_out(), *options.untested(recorder)])
    states = counted(search.states, "crash state")
    if failures and not doubts:
        verdict = Verdict.FALSE
        headline = f"The check rejected {search.failed_states:,} of {states}."
    else:
        verdict = Verdict.TRUE.with_gaps(gaps, fail_on_gaps=options.fail_on_gaps)
        passed = f"The crash test passed: the check accepted the {states} that it was given."
        headline = headline_of(verdict, gaps, passed=passed, test="The crash test")
    result = CrashResult(
        verdict=verdict,
        headline=headline,
        crash_model=CrashModel(options.crash_model),
        points=tuple(search.points),
        states=search.states,
        failures=failures,
        notes=(*map(describe_gap, noticed), *statistics),
        untested=untested_sentences(gaps),
        folder=folder,
        gaps=gaps,
        statistics=tuple(statistics),
        recorder=recorder,
    )
    write_results(result)
    write_page(result)
    options.on_report(result)
    return result


def _doubts_about_failures(search: Search, options: Options) -> Iterator[Gap]:
    """Yield the reasons why the check could have rejected the files of a correct program."""
    for gap in search.gaps:
        if gap.code is GapCode.SYNCS_UNSEEN and gap.subject == LOSS_UNPROVEN.subject:
            yield LOSS_UNPROVEN
        elif casts_doubt(gap) or gap.code is GapCode.SYNCS_UNSEEN:
            yield Gap(GapCode.UNMODELLED, gap.subject, gap.reason, gap.remedy)
    if replay.MOVED in search.gaps:
        yield replay.MOVED_AND_FAILED
    if callable(options.check) and (library := loaded_reader()):
        yield Gap(
            GapCode.UNMODELLED,
            "the boot ID",
            f"the check has failed, but {library} was loaded before the test, and may have missed "
            "the new boot ID",
            "import it only inside the functions, or use commands",
        )
