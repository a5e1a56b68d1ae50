"""A recording of format 2 is still read, and is replayed by the rules of its release.

In the fixture, a lone voter commits a command and takes a snapshot. Then its disk stalls, so that
it steps down, elects itself again and commits another command.
"""

from pathlib import Path

from huffleraft import core
from huffleraft.conformance import check
from huffleraft.conformance.records import read_records

DATA = bytes.fromhex(Path(__file__).with_name("recording-2.hex").read_text("ascii"))


def test_a_recording_of_format_2_is_replayed_without_a_violation(tmp_path):
    path = tmp_path / "n1.0001.rec"
    path.write_bytes(DATA)

    (_, first), *_ = read_records(path)
    report = check(tmp_path)

    assert first.body.limits == core.Limits(trailing_entries=1, retained_bytes=0)
    assert "snapshot" in report.covered
    assert not report.violations
