"""Reports name nodes by their roles, and leave the user's text alone."""

import re

import pytest

from jepsen_lite.outcome.node_labels import NodeLabels
from jepsen_lite.report.summary import report_run
from tests.jepsen_lite.report.runs import make_run, stale_read

LABELS = NodeLabels(["db", "app", "app"])


def test_a_message_names_roles():
    assert (
        LABELS.in_text("n1's link n2>n3 isn't n30: n3.")
        == "db's link app.1>app.2 isn't n30: app.2."
    )


@pytest.mark.parametrize(
    "text", ['read "a n1"', "got 'n1'", "nodes/n1/log", "n1.db", "n1:80", "logged:\nn1 is up"]
)
def test_values_paths_and_logs_are_unchanged(text):
    assert LABELS.in_text(text) == text


def test_only_the_legend_and_a_value_have_the_stored_names(tmp_path):
    folder = make_run(tmp_path, stale_read(seen="n2"))
    (folder / "run.toml").write_text('target = "shop"\nroles = ["db", "app", "app"]\n')

    summary = report_run(folder, verbose=True)

    assert "process 2 at db" in summary
    for text in (summary, (folder / "report.html").read_text("utf-8")):
        assert "isolate-leader of db" in text
        assert 'returned "n2"' in text
        assert "db is n1; app.1 and app.2 are n2 and n3" in text
        assert not re.findall(r"(?:at |of |>)n\d", text)
