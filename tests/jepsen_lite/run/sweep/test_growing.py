"""A history that is read in pieces equals one that is read at once."""

import json

import pytest

from jepsen_lite.history import MalformedHistory, read_history
from jepsen_lite.history.models import KV
from jepsen_lite.run.sweep.growing import GrowingHistory

EVENTS = [
    {"process": process, "type": kind, "f": "write", "key": "é", "value": process}
    for process, kind in [(1, "invoke"), (2, "invoke"), (1, "ok"), (2, "info")]
]
DATA = "".join(f"{json.dumps(one, ensure_ascii=False)}\n" for one in EVENTS).encode()


@pytest.mark.parametrize("step", [1, 100, 200])
def test_the_file_may_end_anywhere(tmp_path, step):
    growing = GrowingHistory(path := tmp_path / "history.jsonl", KV)
    for end in range(0, len(DATA) + step, step):
        path.write_bytes(DATA[:end])
        assert len(growing.read().events) == DATA[:end].count(b"\n")
    assert growing.read() == read_history(path, KV)


def test_an_invalid_line_is_reported_each_time(tmp_path):
    growing = GrowingHistory(path := tmp_path / "history.jsonl", KV)
    path.write_bytes(DATA * 2)
    for _ in range(2):
        with pytest.raises(MalformedHistory, match="line 6"):
            growing.read()
