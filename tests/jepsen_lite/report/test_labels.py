"""No label of a chart overlaps another one or crosses the edge of its chart."""

from __future__ import annotations

import html
import json
import re
from itertools import combinations

import pytest

from jepsen_lite.report.labels import measure, shorten
from jepsen_lite.report.page import write_report
from jepsen_lite.support.jsonl import Lines
from tests.jepsen_lite.report.foreign import Run, crowded
from tests.jepsen_lite.report.reading import parse
from tests.jepsen_lite.report.runs import make_run, stale_read
from tests.jepsen_lite.targets.huffleraft.polls import polled
from tests.support.browser import browse

MEASURE = """<script>
const box = (one) => {
  const { left, top, right, bottom } = one.getBoundingClientRect()
  return [one.textContent.slice(0, 40), left, top, right, bottom]
}
onload = () => {
  const charts = [...document.querySelectorAll("iframe")].flatMap(
    (frame) => [...frame.contentDocument.querySelectorAll("svg")]
  ).filter((chart) => chart.getBoundingClientRect().width)
  const boxes = charts.map((chart) => [chart, ...chart.querySelectorAll("text")].map(box))
  document.body.innerHTML = "<pre></pre>"
  document.querySelector("pre").textContent = JSON.stringify(boxes)
}</script>"""


def collisions(chart, *labels):
    """Describe the labels that overlap or stick out. A box is (text, left, top, right, bottom)."""
    found = [
        f"{a[0]!r} overlaps {b[0]!r}"
        for a, b in combinations(labels, 2)
        if a[1] < b[3] and b[1] < a[3] and a[2] < b[4] and b[2] < a[4]
    ]
    left, top, right, bottom = chart[1] - 1, chart[2] - 1, chart[3] + 1, chart[4] + 1
    return found + [
        f"{a[0]!r} sticks out"
        for a in labels
        if a[1] < left or a[2] < top or a[3] > right or a[4] > bottom
    ]


def estimated_boxes(chart):
    """Yield the boxes of *chart* and its labels, for DejaVu Sans Mono at 11 px."""
    left, top, width, height = map(float, chart.get("viewbox").split())
    yield "chart", left, top, left + width, top + height
    for label in chart.iter("text"):
        x, y = float(label.get("x")), float(label.get("y"))
        width = float(label.get("textlength", len(label.text) * 6.63))
        yield label.text, x, y - 10.3, x + width, y + 2.7


def many_terms(folder):
    """Write a run of huffleraft in which one node wins 40 elections in quick succession."""
    make_run(folder, stale_read(seen="old"))
    polls = Lines(folder / "statuses.jsonl")
    for term in range(990, 1030):
        at = 7 * 10**9 + (term - 990) * 10**7
        polls.append(polled("n1", at, at + 1000, role="leader", term=term))
    polls.close()
    return folder


@pytest.mark.long
@pytest.mark.parametrize("seed", range(8))
def test_the_labels_of_a_crowded_run_do_not_overlap(tmp_path, seed):
    charts = list(parse(write_report(crowded(tmp_path, seed))).iter("svg"))

    assert sum(len(chart.findall(".//text")) for chart in charts) > 80
    assert [one for chart in charts for one in collisions(*estimated_boxes(chart))] == []


def test_the_numbers_of_short_terms_do_not_overlap(tmp_path):
    charts = parse(write_report(many_terms(tmp_path))).iter("svg")

    assert [one for chart in charts for one in collisions(*estimated_boxes(chart))] == []


@pytest.mark.parametrize("faults, all_named", [(20, True), (400, False)])
def test_names_are_omitted_only_if_more_rows_would_not_help(tmp_path, faults, all_named):
    run = Run()
    for number in range(faults):
        run.fault("isolate-leader", "n1", number, number + 0.5)

    page = parse(write_report(run.write(tmp_path)))

    assert len(page.findall(".//rect[@class='fault network']")) == faults
    names = [label for label in page.iter("text") if label.text == "isolate-leader"]
    assert (len(names) == faults) == all_named


def test_a_shortened_name_keeps_the_end_that_distinguishes_it():
    short = shorten("postgres-replica-in-a-rack-far-away-7", 100)

    assert measure(short) <= 100
    assert re.fullmatch("postgres.*\N{HORIZONTAL ELLIPSIS}.*-7", short)


@pytest.mark.full
def test_in_a_browser_no_labels_overlap(tmp_path):
    folders = [many_terms(tmp_path / "terms"), *(crowded(tmp_path / str(n), n) for n in range(4))]
    frames = "".join(
        f'<iframe width={width} srcdoc="{html.escape(write_report(folder).read_text())}"></iframe>'
        for folder, width in zip(folders, (1280, 390, 1280, 390, 1280), strict=True)
    )
    page = tmp_path / "frames.html"
    page.write_text(f"<meta charset=utf-8>{MEASURE}{frames}", encoding="utf-8")

    run = browse(tmp_path, "--dump-dom", page.as_uri())

    found = re.search(r"<body><pre>(.*)</pre>", run.stdout)
    assert found is not None, run.stderr
    charts = json.loads(html.unescape(found[1]))
    assert sum(map(len, charts)) > 500
    assert [one for boxes in charts for one in collisions(*boxes)] == []
