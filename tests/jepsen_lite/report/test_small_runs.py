"""The report of a very small run, such as shrinking leaves, has correct counts and grammar."""

import re

import msgspec
import pytest

from jepsen_lite.nemeses.effects import FaultEffect
from jepsen_lite.nemeses.faults import Cut, isolation
from jepsen_lite.replay import Plan, TimedFault, TimedOperation, replay
from jepsen_lite.report.effects import describe_effect
from jepsen_lite.report.page import write_report
from tests.jepsen_lite.report.foreign import Run, lost_and_stale
from tests.jepsen_lite.report.reading import one, parse, rows, text

WRONG_PLURAL = re.compile(
    r"(?<![\w.,/-])(?<!term )(?<!index )1 (?:of them were|(?:\w+ )?(?!was\b|as\b|is\b|ms\b)\w+s)\b"
)
"""Matches phrases such as "1 times" and "1 lease renewals"."""

STALE_READ = [
    TimedFault(0.0, 3.0, "isolate-leader", Cut(isolation("n1", ("n1", "n2", "n3"))), ("n1",), "n1"),
    TimedOperation(0.5, 1, "n1", "read", "k"),
    TimedOperation(1.6, 3, "n2", "write", "k", "3.1"),
    TimedOperation(2.9, 1, "n1", "read", "k"),
]


def totals(page):
    return {text(one(pair, "dt")): text(one(pair, "dd")) for pair in one(page, "header/dl")}


def wrong_plurals(page):
    figures = (f"{value} {name}" for name, value in totals(page).items())
    return WRONG_PLURAL.findall("\n".join((*figures, *one(page, "body").itertext())))


def test_final_reads_and_idle_clients_are_not_counted_as_load(tmp_path):
    run = Run(clients=10)
    run.operation(2, "add", 1, 1, type="info")
    run.operation(12, "add", 2, 2)  # This is client 2 again, with a new process.
    run.operation(3, "read", None, 3, result=[2])
    run.operation(20, "read", None, 4, result=[2], final=True)

    page = parse(write_report(run.write(tmp_path)))

    expected = {"operations": "3", "ok": "2", "final read": "1", "clients": "2"}
    assert expected.items() <= totals(page).items()
    counts = {row[0]: row[1] for row in rows(page)}
    assert counts == {"add": "1", "read": "1", "final read": "1", "all": "3"}


def test_the_report_of_a_violation_does_not_discuss_a_pass(tmp_path):
    page = text(parse(write_report(lost_and_stale(tmp_path))))

    assert "What was not tested" not in page
    assert "a run without a violation" not in page


@pytest.mark.parametrize(
    "field",
    [field.name for field in msgspec.structs.fields(FaultEffect) if field.type == int | None],
)
def test_an_effect_with_a_count_of_one_is_in_the_singular(field):
    run = Run()
    run.fault("isolate", "n1", 0, 1)
    fault = msgspec.structs.replace(run.faults[0], bit=FaultEffect(**{field: 1}))

    assert not WRONG_PLURAL.search(describe_effect(fault))


@pytest.mark.long
def test_the_report_of_a_shrunk_run_agrees_with_its_steps(tmp_path):
    replay(Plan(seed=3, nodes=3, plant="stale-reads", simulated=True), STALE_READ, tmp_path)

    page = parse(write_report(tmp_path))

    assert text(one(page, "h1")) == "1 read was stale."
    assert page.find(".//header/ul") is None
    assert {"operations": "3", "final read": "1", "clients": "2"}.items() <= totals(page).items()
    assert "planted bug stale-reads acted once" in text(page)
    assert wrong_plurals(page) == []
    offset = float(re.search(r"whose times count from (\S+) s", text(page))[1])
    write = next(row for row in rows(one(page, "section")) if row[6].startswith("write"))
    assert float(write[2].removesuffix(" s")) == pytest.approx(offset + 1.6, abs=0.01)


@pytest.mark.long
def test_the_report_of_one_write_has_no_wrong_plural(tmp_path):
    replay(
        Plan(seed=3, nodes=3, simulated=True),
        [TimedOperation(0, 1, "n1", "write", "once/1", "v")],
        tmp_path,
    )

    assert wrong_plurals(parse(write_report(tmp_path))) == []
