"""Diagrams show the events of a run, and their labels do not overlap."""

from __future__ import annotations

from itertools import combinations
from pathlib import Path
from xml.etree import ElementTree as ET

import pytest

from huffleraft.scripts.scenario import Scenario, play
from tests.verification.diagram import as_text, diagram_of
from tests.verification.diagram.svg import as_svg

SCRIPTS = sorted((Path(__file__).parents[2] / "huffleraft" / "core" / "scripts").glob("*.txt"))

STORY = """\
# A message is lost, a follower crashes.

cluster n1 n2 n3

elect n1
propose n1
drop n1 -> n3
deliver n1 -> n2
deliver n2 -> n1
crash n2
"""

DRAWN = """\
n1   n2   n3
│    │    │      [n1 n2 n3: t1 log 1:1]
╪════╪════╪      n1 is elected   [n1: LEADER t2, log 1:1 2:2, commit 2] \
[n2 n3: follower t2, log 1:1 2:2, commit 2]
○    │    │      n1 propose   [n1: log 1:1 2:2 3:2]
┃┄┄┄┄┄┄┄┄✗│      append t2 after 2:2 [3:2] commit 2, lost
┃───▶│    │      append t2 after 2:2 [3:2] commit 2   [n2: log 1:1 2:2 3:2]
┃◀───│    │      append! t2 after 2:2 match 3   [n1: commit 3, r1 committed 3:2]
┃    ✗    │      n2 crash
"""


def test_a_text_diagram_shows_each_event_and_its_result() -> None:
    story = Scenario()
    play(STORY, story)

    assert as_text(diagram_of(story.cluster)) == DRAWN


def test_an_arrow_runs_from_the_sending_of_a_message_to_its_arrival() -> None:
    story = Scenario()
    play("# Late.\n\ncluster n1 n2\nelect n1\npropose n1\nread n1\ndeliver n1 -> n2\n", story)

    *_, arrival = diagram_of(story.cluster).rows

    assert (arrival.source, arrival.at, arrival.left) == ("n1", ("n2",), 1)


@pytest.mark.full
@pytest.mark.parametrize("script", SCRIPTS, ids=lambda script: script.stem)
def test_labels_do_not_overlap_or_leave_the_drawing(script: Path) -> None:
    story = Scenario()
    play(script.read_text(), story)

    drawing = ET.fromstring(as_svg(diagram_of(story.cluster, script.stem)))

    _, _, width, height = (float(one) for one in drawing.attrib["viewBox"].split())
    boxes = [
        (float(one.attrib["x"]), float(one.attrib["y"]), float(one.attrib["width"]))
        for one in drawing.iter("{http://www.w3.org/2000/svg}rect")
        if one.attrib.get("height") == "13"
    ]
    assert boxes
    for x, y, long in boxes:
        assert 0 <= x <= x + long <= width
        assert 0 <= y <= height
    for (x, y, long), (other_x, other_y, other_long) in combinations(boxes, 2):
        beside = x + long <= other_x or other_x + other_long <= x
        assert beside or abs(y - other_y) >= 13, (x, y, other_x, other_y)
