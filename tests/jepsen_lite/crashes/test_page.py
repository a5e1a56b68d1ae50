"""The report of a crash test."""

from jepsen_lite.crashes.page import COLUMNS_MAX, write_page
from jepsen_lite.crashes.result import CrashFailure, CrashResult, PointTally
from jepsen_lite.machine.disks.values import Call, FileLoss, Losses
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.plan import CrashModel
from tests.jepsen_lite.report.reading import one, parse, text


def page_of(folder, points, verdict=Verdict.FALSE, words="Words.", failures=()):
    result = CrashResult(
        verdict=verdict,
        headline=words,
        crash_model=CrashModel.EXT4,
        points=tuple(points),
        states=sum(point.passed + point.failed for point in points),
        failures=failures,
        notes=(),
        untested=(),
        statistics=(f"note {words}",),
        gaps=(Gap(GapCode.OVER_BUDGET, f"untested {words}"),),
        folder=folder,
    )
    return parse(write_page(result))


def point(number, left_out=0, context="", path="log", **states):
    after = Call(number, "write", path)
    return PointTally(kind="sync", after=after, context=context, left_out=left_out, **states)


def columns(page, lane):
    return [int(float(bar.attrib["x"])) for bar in one(page, f"svg[@class='{lane}']")]


def test_each_point_has_a_bar_for_each_result_of_its_states(tmp_path):
    page = page_of(tmp_path, [point(1, passed=2), point(2, passed=1, failed=1), point(3, 4)])

    assert [columns(page, lane) for lane in ("passed", "failed", "left-out")] == [[0, 1], [1], [2]]
    assert [text(figure) for figure in page.iter("dd")] == ["2 of 3", "1", "4", "4"]


def test_one_failed_state_shows_among_thousands_of_points(tmp_path):
    page = page_of(tmp_path, [point(n, passed=9, failed=int(n == 3333)) for n in range(1, 5001)])

    [bar] = one(page, "svg[@class='failed']")
    assert int(bar.attrib["height"]) > 3
    assert "Point 3,333 is before a sync, after call 3333: write log" in text(bar)
    assert len(columns(page, "passed")) == COLUMNS_MAX


def test_a_test_without_points_has_a_page(tmp_path):
    assert text(one(page_of(tmp_path, [], Verdict.UNKNOWN), "b")) == "Unknown"


def test_the_text_of_users_stays_text(tmp_path):
    odd = '</title></pre><i a="&amp;">\x1b\udcff'
    failure = CrashFailure(
        message=f"first line\nmessage {odd}",
        other_messages=(f"other {odd}",),
        states=1,
        when=f"when {odd}",
        losses=Losses((FileLoss(f"file {odd}", 1),), calls=(Call(1, "print", "", odd),)),
        advice=f"advice {odd}",
        folder=tmp_path / "failure-1",
    )
    points = [point(1, context=f"context {odd}", path=odd, failed=1)]

    page = page_of(tmp_path, points, words=odd, failures=(failure,))

    assert page.find(".//i") is None
    assert "\x1b" not in text(page)
    for part in [
        "message",
        "other",
        "when",
        "file",
        "print",
        "advice",
        "context",
        "write",
        "note",
        "untested",
    ]:
        assert f"{part} {odd[:-2]}" in text(page)
