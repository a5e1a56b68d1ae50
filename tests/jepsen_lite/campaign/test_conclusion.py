"""A campaign has the gaps of its runs, except for those that another run has closed."""

from functools import partial
from pathlib import Path

import msgspec
import pytest

from jepsen_lite.campaign import summary
from jepsen_lite.campaign.results import FinishedRun
from jepsen_lite.campaign.target_summary import target_summary
from jepsen_lite.outcome.gaps import Gap, GapCode, GapEffect
from jepsen_lite.outcome.verdict import Verdict

pytestmark = pytest.mark.parametrize(
    "summarize", [summary, partial(target_summary, folder=Path("missing"))]
)

NARROWING = [code for code in GapCode if code.effect is GapEffect.NARROWS]
OLD = msgspec.json.decode('{"seed": 1, "command": ""}', type=FinishedRun)


def run(*gaps, **fields):
    stored = msgspec.json.encode(FinishedRun(seed=1, command="", gaps=gaps, **fields))
    return msgspec.json.decode(stored, type=FinishedRun)


@pytest.mark.parametrize("code", NARROWING)
def test_a_gap_of_every_run_narrows_the_campaign(summarize, code):
    runs = [run(Gap(code, "something"))] * 2
    first, *_, last = summarize(runs).lines

    assert "passed in part" in first
    assert "something" in first
    assert last.startswith("verdict: true, passed in part")
    assert summarize(runs, fail_on_gaps=True).valid is Verdict.UNKNOWN


@pytest.mark.parametrize(
    "code, other, is_closed",
    [
        (GapCode.NOT_REACHED, run(), True),
        (GapCode.NOT_REACHED, run(Gap(GapCode.NOT_REACHED, "pause")), True),
        (GapCode.NOT_REACHED, run(Gap(GapCode.NOT_APPLICABLE, "kill")), False),
        (GapCode.NOT_REACHED, run(unknown={"load": "too low"}), False),
        (GapCode.NOT_REACHED, run(Gap(GapCode.NOT_SELECTED, "kill-one")), True),
        (GapCode.NOT_REACHED, OLD, False),
        (GapCode.OUT_OF_REACH, run(effective=("kill",)), True),
        (GapCode.OUT_OF_REACH, run(), False),
        (GapCode.MAY_NOT_LOOK, run(effective=("kill",)), False),
        (GapCode.PARTLY_CHECKED, run(), False),
        (GapCode.PLANT_MISSED, run(failed={"once": "twice"}), True),
        (GapCode.PLANT_MISSED, run(), False),
    ],
)
def test_only_a_run_that_covered_the_subject_closes_a_gap(summarize, code, other, is_closed):
    gap = Gap(code, "kill")
    assert (gap not in summarize([run(gap), other]).gaps) == is_closed


def test_old_runs_keep_their_verdicts_but_cannot_show_that_there_is_no_gap(summarize):
    unknown = msgspec.structs.replace(OLD, unknown={"load": "too low"})
    assert summarize([OLD]).valid is Verdict.TRUE
    assert summarize([unknown, run()]).valid is Verdict.UNKNOWN
    assert summarize([OLD], fail_on_gaps=True).valid is Verdict.UNKNOWN
    assert summarize([OLD, run()], fail_on_gaps=True).valid is Verdict.TRUE


def test_runs_that_miss_a_fault_under_different_names_do_not_cover_it(summarize):
    gaps = {Gap(GapCode.NOT_REACHED, subject) for subject in ("kill", "kill-one")}
    assert gaps <= set(summarize([run(gap) for gap in gaps]).gaps)
