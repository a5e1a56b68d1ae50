"""A read that returns one page of a set gets a hint."""

import json

import pytest

from jepsen_lite.checkers import check_history, load_history
from tests.jepsen_lite.history.lines import invoke, ok


@pytest.mark.parametrize(
    "returned, hint",
    [
        (range(13, 33), "Exactly the newest 20 elements"),
        (range(10), "Exactly the oldest 10 elements"),
        (range(14, 33), None),
        (range(0, 30, 3), None),
        (range(0), None),
    ],
)
def test_only_a_round_number_of_the_newest_or_oldest_elements_is_a_page(returned, hint, tmp_path):
    events = [event(0, "add", element) for element in range(33) for event in (invoke, ok)]
    events += [invoke(0, "read", None), ok(0, "read", list(returned))]
    (path := tmp_path / "history.jsonl").write_text("".join(f"{json.dumps(e)}\n" for e in events))

    [lost] = check_history(load_history(path, "set"), "set").findings

    hints = [one.partition(" were")[0] for one in lost.explanation if "pages" in one]
    assert hints == ([hint] if hint else [])
