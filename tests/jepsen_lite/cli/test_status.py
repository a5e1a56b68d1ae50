"""Without a terminal, a long command prints its status about once a minute."""

import io
import threading

from rich.console import Console

from jepsen_lite.cli import status
from jepsen_lite.cli.thorough import live_display


def test_a_thorough_test_prints_one_line_a_minute(monkeypatch, capsys):
    monkeypatch.setattr(status, "monotonic", iter(range(0, 200, 20)).__next__)

    with live_display(Console(file=io.StringIO(), force_terminal=False)) as display:
        for number in range(1, 8):
            display.show(f"{number} done\n  set: faults")

    assert capsys.readouterr().err.splitlines() == [
        "after 60 s: 3 done; set: faults",
        "after 120 s: 6 done; set: faults",
    ]


def test_a_status_that_no_longer_changes_is_still_shown(monkeypatch):
    is_shown = threading.Event()
    monkeypatch.setattr(status, "LINE_SECONDS", 0.06)
    monkeypatch.setattr(status.StatusLog, "show", lambda _, text: text == "b" and is_shown.set())

    with status.live_status(Console(file=io.StringIO(), force_terminal=False), "a") as show:
        show("b")
        assert is_shown.wait(60)
