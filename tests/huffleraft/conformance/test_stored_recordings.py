"""A recording of each format is read, and a change in the core is not blamed on an earlier host."""

from pathlib import Path

import pytest

from huffleraft import core
from huffleraft.conformance import RecordingError, check, records
from huffleraft.conformance.journals import Stored
from huffleraft.conformance.records import Action, Origin, Record, Stepped, read_records
from huffleraft.core.identities import ClusterIdentity, Identities
from huffleraft.driver.frames import frame
from huffleraft.driver.values import encode

FILE = "n1.0001.rec"


def stored(directory, format_, *more):
    """Write the recording of this format, followed by *more* records. Return all its records."""
    data = bytes.fromhex(Path(__file__).with_name(f"recording-{format_}.hex").read_text("ascii"))
    data += b"".join(frame(encode(Record, Record(0.0, body))) for body in more)
    (directory / FILE).write_bytes(data)
    return [record.body for _, record in read_records(directory / FILE)]


def replayed_to_its_end(directory):
    report = check(directory)
    assert not report.violations
    assert "differs" not in str(report)
    return report


def test_format_2_is_replayed_by_the_rules_of_its_release(tmp_path):
    """A lone voter takes a snapshot. Its disk stalls, so it steps down and elects itself again."""
    started, *_ = stored(tmp_path, 2)
    assert started.limits == core.Limits(trailing_entries=1, retained_bytes=0)
    assert "snapshot" in replayed_to_its_end(tmp_path).covered


def test_format_3_is_replayed_with_its_large_appends_and_its_reminders(tmp_path):
    """A leader sends 33 commands in one append, rejects two requests, and halts at a reminder."""
    stored(tmp_path, 3)
    assert replayed_to_its_end(tmp_path).covered == ("halt",)


def test_format_4_keeps_identities_and_causes(tmp_path):
    """A lone `Replica` records its identities, commits a command, rejects a transfer and stops."""
    events = {type(one.event): one.event for one in stored(tmp_path, 4) if type(one) is Stepped}
    identities = Identities(ClusterIdentity(7, 2, is_final=True), (("n1", 7),))
    assert events[core.ConfigurationRequested].identities == identities
    assert events[core.StopRequested].cause is core.HaltCause.STOPPED
    assert replayed_to_its_end(tmp_path).covered == ("halt",)  # and no membership change


@pytest.mark.parametrize("format_", [5, 6])
def test_later_formats_keep_the_peers_whose_snapshots_advance(tmp_path, format_):
    """A lone voter elects itself, and checks its quorum."""
    assert stored(tmp_path, format_)[-1].event == core.TimerExpired(
        core.Timer.CHECK_QUORUM, ("n2",)
    )
    replayed_to_its_end(tmp_path)


@pytest.mark.parametrize(
    "body",
    [
        records.Sent("AppendEntriesRequest", b"unknown", False),
        records.Synced(99),
        records.CarriedOut((records.Result(Action.READ, 99),), b"", False),
        Stepped(core.TimerExpired(core.Timer.LEASE), None, Origin.DRIVER),
    ],
)
def test_what_an_earlier_core_may_have_asked_for_neither_passes_nor_fails(tmp_path, body):
    format_ = 3 if isinstance(body, records.Synced) else 2  # only that host reports its syncs
    count = len(stored(tmp_path, format_, body))
    report = check(tmp_path)
    assert report.verdict == "too little to judge"
    assert f"at record {count}; check it with huffleraft {records.RELEASES[format_]}" in str(report)

    stored(tmp_path, 4, body)
    assert check(tmp_path).verdict == "violated"


def test_a_mistake_under_any_core_is_reported_in_an_earlier_format(tmp_path):
    stored(tmp_path, 3, records.Synced(0, Stored.IN_PLACE))
    assert [one.obligation for one in check(tmp_path).violations] == ["O2"]


def test_a_later_format_is_refused(tmp_path):
    (tmp_path / FILE).write_bytes(records.SIGNATURE.replace(b"6", b"7"))
    with pytest.raises(RecordingError, match="not written by this release"):
        check(tmp_path)
