"""A recording of today's format is read, and one of another format is neither passed nor blamed."""

from pathlib import Path

import pytest

from huffleraft import core
from huffleraft.conformance import RecordingError, check
from huffleraft.conformance.records import SIGNATURE, read_records

STORED = bytes.fromhex(Path(__file__).with_name("recording-9.hex").read_text("ascii"))
"""A lone voter elects itself, and checks its quorum."""


def test_the_stored_recording_is_replayed(tmp_path):
    (file := tmp_path / "n1.0001.rec").write_bytes(STORED)
    *_, (_, last) = read_records(file)
    assert last.body.event == core.TimerExpired(core.Timer.CHECK_QUORUM, ("n2",))
    assert not check(tmp_path).violations


@pytest.mark.parametrize("number", [b"8", b"10"])
def test_another_format_is_refused_with_the_remedy(tmp_path, number):
    other = STORED.replace(SIGNATURE, SIGNATURE.replace(b"9", number))
    (tmp_path / "n1.0001.rec").write_bytes(other)
    with pytest.raises(RecordingError, match="check it with the release that recorded it"):
        check(tmp_path)
