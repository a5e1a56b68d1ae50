"""The stages of a crash test: record, search, explain the failures, and give the verdict."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Final

from jepsen_lite.crashes import replay, sensitivity
from jepsen_lite.crashes.advice import advise
from jepsen_lite.crashes.causes import Cause, group
from jepsen_lite.crashes.checker import Checked, Checker, gist_of, message_of
from jepsen_lite.crashes.first_run import record_run, refusal
from jepsen_lite.crashes.options import Options
from jepsen_lite.crashes.page import write_page
from jepsen_lite.crashes.places import directory_under_test
from jepsen_lite.crashes.recorder import DETOURS
from jepsen_lite.crashes.recording import Recording, SavedRecording
from jepsen_lite.crashes.result import CrashFailure, CrashResult, write_results
from jepsen_lite.crashes.sandbox import Exit
from jepsen_lite.crashes.search import Search
from jepsen_lite.crashes.states import key_of, rebuild
from jepsen_lite.machine.disks import copying
from jepsen_lite.machine.disks.boot import loaded_reader
from jepsen_lite.machine.probe import usable_cores
from jepsen_lite.outcome.gaps import LOSS_UNPROVEN, Gap, GapCode, GapEffect, in_order, with_effect
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.outcome.wording import describe_gap, headline_of, untested_sentences
from jepsen_lite.plan import CrashModel, InvalidPlan
from jepsen_lite.report.wording import count

CAUSES_MAX: Final = 10
"""How many causes are shown."""

FIRST_TIMEOUT: Final = 120.0
"""The default timeout of the setup, the run and the first check, in seconds."""


def perform(options: Options) -> CrashResult:
    """Run a crash test in a new run folder."""
    saved = _read(options.replay) if options.replay else None
    run, seconds = options.run, options.timeout or FIRST_TIMEOUT
    jobs = options.jobs or usable_cores()
    with (
        directory_under_test(options, saved and replay.recorded_path(saved)) as (folder, place),
        closing(Checker(options.check, place, jobs, seconds)) as checker,
    ):
        options.progress("recording")
        began = time.monotonic()
        if run is not None:
            saved = record_run(run, options.setup, place, seconds, options.recorder)
        assert saved is not None
        run_seconds = options.timeout or _generous_timeout(began)
        saved.write(folder)
        if options.replay:
            saved = replay.adapt(saved, place)
        main = saved.under(CrashModel(options.crash_model))
        search = Search(checker, options)
        search.gaps += saved.gaps
        if not with_effect(saved.gaps, GapEffect.VOIDS):
            passed = _search_main(main, checker, search, options.states, options.timeout)
            if options.during_recovery:
                search.crash_recoveries(main, passed)
            if options.errors and run is not None:
                search.fail_calls(main, run, run_seconds)
        failures = _explain(main, search, checker, folder, options)
        search.gaps += checker.gaps()
        result = _judge(search, failures, options, folder, saved.recorder)
        write_results(result)
        write_page(result)
        return result


def _read(folder: Path) -> SavedRecording:
    try:
        return SavedRecording.read(folder)
    except (OSError, ValueError) as error:
        raise InvalidPlan(f"cannot read the recording in {folder}: {error}") from None


def _generous_timeout(began: float) -> float:
    """Return the timeout for a program that has just run once, from the time *began*."""
    return 10 + 10 * (time.monotonic() - began)


def _search_main(
    main: Recording, checker: Checker, search: Search, budget: int, timeout: float | None
) -> list[Checked]:
    """Search the main recording. Raise InvalidPlan if the check fails without a crash."""
    began = time.monotonic()
    if (ended := checker.check_alone(main.final_disk().walk(), main.output())).status != 0:
        raise refusal("the check fails without a crash, on the files that the run left", ended)
    checker.seconds = timeout or _generous_timeout(began)
    passed = search.crash(main, budget)
    search.gaps += sensitivity.late_output(main)
    untouched = key_of(main.start.walk(), b"")
    is_suspect = any(failed.state.key == untouched for failed in search.failures)
    if is_suspect and (ended := checker.check_alone(main.start.walk(), b"")).status != 0:
        raise refusal(
            "the check fails without a crash, on the files from before the run",
            ended,
            "No program could pass. Make the run print a line once its work is safe, and "
            "make the check accept the old files while its input is empty.",
        )
    return passed


def _explain(
    main: Recording, search: Search, checker: Checker, folder: Path, options: Options
) -> tuple[CrashFailure, ...]:
    """Return the failures that repeat. If there are none, find out whether the check can fail."""
    if not search.failures:
        if search.states:
            search.gaps += sensitivity.probe_check(main, checker)
        return ()
    causes = advise(group(search.failures), checker, options)
    if len(causes) > CAUSES_MAX:
        search.statistics.append(
            f"Only {CAUSES_MAX} of {len(causes):,} kinds of failure are shown."
        )
    options.progress("checking the failures again")
    if (ended := checker.check_alone(main.final_disk().walk(), main.output())).status != 0:
        hint = "It must not depend on anything that it changes outside the directory."
        raise refusal("the check fails without a crash, when it runs again", ended, hint)
    failures: list[CrashFailure] = []
    for cause in causes[:CAUSES_MAX]:
        if failure := _confirm(cause, checker, folder / f"failure-{len(failures) + 1}"):
            failures.append(failure)
        else:
            search.gaps.append(_unconfirmed(cause.example.rejection.exit, checker.jobs))
    return tuple(failures)


def _unconfirmed(ended: Exit, jobs: int) -> Gap:
    """Return the gap for a check that first *ended* badly, and then passed when it ran alone."""
    if ended.status is None and jobs > 1:
        reason = (
            f"this machine, with {count(usable_cores(), 'core')}, may be too slow for {jobs} "
            "checks at once, because one that timed out passed when it ran alone"
        )
        return Gap(GapCode.OVERLOADED, "--jobs", reason)
    reason = f"the check rejected a state ({gist_of(ended)}), and accepted it the second time"
    remedy = (
        "" if jobs > 1 else "make it depend only on its input and the files, or raise --timeout"
    )
    return Gap(GapCode.NOT_REPEATABLE, "--check", reason, remedy)


def _confirm(cause: Cause, checker: Checker, folder: Path) -> CrashFailure | None:
    """Check the example of *cause* while no other check runs. If it fails, save it in *folder*."""
    recording, state, rejection, symptoms = cause.example
    disk, acknowledged, when = rebuild(recording, state.point, state.rank)
    if (ended := checker.check_alone(disk.walk(), acknowledged)).status == 0:
        return None
    copying.save(disk.walk(), folder / "files")
    (folder / "acknowledged.txt").write_bytes(acknowledged)
    (folder / "check.log").write_text(ended.log, "utf-8")
    others = {one.symptoms.words: one.rejection.exit for one in cause.members}
    del others[symptoms.words]
    return CrashFailure(
        message=message_of(ended),
        other_messages=tuple(map(gist_of, others.values())),
        states=sum(one.state.is_new for one in cause.members),
        when=f"{recording.context} The power goes off {when}.".lstrip(),
        losses=rejection.losses,
        advice=cause.advice,
        folder=folder,
    )


def _judge(
    search: Search,
    failures: tuple[CrashFailure, ...],
    options: Options,
    folder: Path,
    recorder: str,
) -> CrashResult:
    doubts = list(_doubts_about_failures(search, options)) if failures else []
    noticed = in_order([*doubts, *search.gaps])
    gaps = in_order([*noticed, *search.left_out(), *options.untested()])
    states = count(search.states, "crash state")
    if failures and not doubts:
        verdict = Verdict.FALSE
        headline = f"The check rejected {search.failed_states:,} of {states}."
    else:
        verdict = Verdict.TRUE.with_gaps(gaps, fail_on_gaps=options.fail_on_gaps)
        passed = f"The crash test passed: the check accepted the {states} that it was given."
        headline = headline_of(verdict, gaps, passed=passed, test="The crash test")
    return CrashResult(
        verdict=verdict,
        headline=headline,
        crash_model=CrashModel(options.crash_model),
        points=tuple(search.points),
        states=search.states,
        failures=failures,
        notes=(*map(describe_gap, noticed), *search.statistics),
        untested=untested_sentences(gaps),
        folder=folder,
        gaps=gaps,
        statistics=tuple(search.statistics),
        recorder=recorder,
    )


def _doubts_about_failures(search: Search, options: Options) -> Iterator[Gap]:
    """Yield the reasons why the check could have rejected the files of a correct program."""
    if any(gap.code is GapCode.SYNCS_UNSEEN for gap in search.gaps):
        yield LOSS_UNPROVEN
    for gap in search.gaps:
        if gap.code in DETOURS:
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
