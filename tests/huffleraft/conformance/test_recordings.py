"""Recording, the evidence that a pass needs, files that cannot be read, and the command."""

import json
import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from huffleraft import core
from huffleraft.conformance import Recorder, RecordingError, assert_conforms, check, checker
from huffleraft.conformance.command import run
from huffleraft.driver import DecodeError, DiskImage, Driver, Replica, Timing
from tests.huffleraft.conformance.hosts import INITIAL, ReplicaHost, StepHost
from tests.huffleraft.conformance.lockstep import Lockstep
from tests.huffleraft.conformance.workload import Workload

ROOT = Path(__file__).parents[3]


def record(directory, *faults, host=ReplicaHost):
    with Workload(directory, host, 1, *faults) as world:
        world.work(15)
        world.hosts["n1"].crash()
        world.hosts["n1"].start()
        world.work(2)
    return directory


@pytest.fixture(scope="module")
def original(tmp_path_factory):
    return record(tmp_path_factory.mktemp("recording"))


@pytest.fixture
def recording(original, tmp_path):
    return shutil.copytree(original, tmp_path / "copy")


def start(recorder):
    return Replica("n1", b"", 0, members=INITIAL, observer=recorder)


@pytest.mark.long
def test_a_pass_says_what_the_run_covered(recording):
    (recording / "n1.journal").write_text("other files are ignored")
    report = assert_conforms(recording)
    assert {"restart", "reads"} <= set(report.covered)
    assert {"snapshot install", "membership change", "halt"} <= set(report.not_covered)
    lines = r"Conforms \(nodes: 4, starts: 5, .*\nCovered: .*\nNot covered: .*\nNot covered for .*"
    assert re.fullmatch(lines, str(report))


@pytest.mark.long
@pytest.mark.parametrize(
    "fault, reason",
    [
        ("no synced", "no host reported a sync"),
        ("no sent", "no host reported a send"),
        ("no carried_out", "no host reported an apply"),
        ("no synced on n2", "the host of n2 never reported a sync"),
        ("no sent on n2", "the host of n2 never reported a send"),
    ],
)
def test_a_host_that_does_not_report_cannot_pass(tmp_path, fault, reason):
    report = check(record(tmp_path, fault, host=StepHost))
    assert report.verdict == "too little to judge"
    with pytest.raises(AssertionError, match=reason):
        assert_conforms(tmp_path)


def test_a_pass_says_whether_the_states_were_compared(original, tmp_path):
    assert "state" in check(original).covered
    report = check(record(tmp_path, host=StepHost))
    assert {"state", "journal"} <= set(report.not_covered)
    assert "give each Recorder state=" in str(report)


def replace_atomically(path, data):
    path.with_suffix(".new").write_bytes(data)
    path.with_suffix(".new").replace(path)


def append(path, data):
    with path.open("ab") as file:
        file.write(data)


@pytest.mark.parametrize(
    "on_replace, on_append, words",
    [
        (replace_atomically, append, None),
        (append, append, "was appended to it"),
        (replace_atomically, replace_atomically, "had to be appended"),
        (Path.write_bytes, append, "overwritten in place"),
        (replace_atomically, lambda path, data: append(path, data[:-1]), "flush before fsync"),
        (replace_atomically, lambda path, data: append(path, data * 2), "does not hold"),
        (lambda *_: None, lambda *_: None, "check the path"),
    ],
)
def test_each_write_is_looked_up_in_the_journal(tmp_path, on_replace, on_append, words):
    path, journal = tmp_path / "journal", b""
    for _ in range(2):
        with Recorder(tmp_path, "a", journal=path) as recorder:
            replica = Replica("a", journal, 0, members={"a": ""}, observer=recorder)
            while write := replica.next_write():
                journal = write.data if write.replaces else journal + write.data
                (on_replace if write.replaces else on_append)(path, write.data)
                recorder.synced(write)
                recorder.synced(write)  # a repeated report is harmless
                replica.written(write, 0)
    report = check(tmp_path)
    assert {one.obligation for one in report.violations} == ({"O2"} if words else set())
    assert all(words in one.sentence for one in report.violations)
    assert words or "journal" in report.covered


def test_a_member_that_was_not_recorded_cannot_pass(recording):
    (recording / "n2.0001.rec").unlink()
    assert "node n2 sent messages but was not recorded" in check(recording).missing[0]


@pytest.mark.long
@pytest.mark.parametrize("cut", [1, 20, 30])
def test_a_torn_last_record_is_ignored(recording, cut):
    path = recording / "n2.0001.rec"
    path.write_bytes(path.read_bytes()[:-cut])
    assert_conforms(recording)


@pytest.mark.long
@pytest.mark.parametrize("size", [0, 10, 70])
def test_a_start_that_was_killed_before_its_first_record_is_ignored(recording, size):
    (recording / "n2.0002.rec").write_bytes((recording / "n2.0001.rec").read_bytes()[:size])
    assert assert_conforms(recording).starts == 5


def flip_a_byte(path):
    data = bytearray(path.read_bytes())
    data[len(data) // 2] ^= 1
    path.write_bytes(data)


@pytest.mark.parametrize(
    "damage, words",
    [
        (flip_a_byte, "is damaged at byte"),
        (lambda path: path.write_text("something else"), "was not written by"),
        (lambda path: shutil.copy(path, path.with_name("copy.rec")), "do not rename or copy"),
        (Path.unlink, "n1.0001.rec is missing"),
        (lambda path: path.with_name("directory.rec").mkdir(), "cannot read"),
        (lambda path: shutil.rmtree(path.parent), "pass the directory"),
    ],
)
def test_a_recording_that_cannot_be_read_gets_one_sentence(recording, capsys, damage, words):
    damage(recording / "n1.0001.rec")
    with pytest.raises(RecordingError, match=words):
        check(recording)
    assert run(recording, as_json=False) == 2
    output = capsys.readouterr()
    assert (output.out, output.err.count("\n")) == ("", 1)


def test_a_replica_that_crashed_before_its_first_write_may_use_its_boot_again(tmp_path):
    for _ in range(2):
        with Recorder(tmp_path, "n1") as recorder:
            start(recorder).next_write()
    assert not check(tmp_path).violations


def test_a_packet_must_wait_for_the_boot_number(tmp_path):
    with Recorder(tmp_path, "n1") as recorder:
        replica = start(recorder)
        replica.written(write := replica.next_write(), 0)
        replica.tick(2)
        packets = [packet for _, packet in replica.outgoing()]
        for packet in packets:
            recorder.sent(packet)
        recorder.synced(write)
        recorder.synced(7)
    early, unknown = check(tmp_path).violations
    assert (early.obligation, early.count, unknown.obligation) == ("O3", len(packets), "O2")


def test_drivers_with_different_timing_are_named_before_any_timer_expires(tmp_path):
    for name in INITIAL:
        timing = Timing(election_min=0.59 if name == "n1" else 0.6)
        with Recorder(tmp_path, name) as recorder:
            Driver(DiskImage.new(name, INITIAL).next_boot(), 0, timing=timing, observer=recorder)
    assert [(one.obligation, one.node) for one in check(tmp_path).violations] == [("O5", "n1")]


def test_threads_may_share_a_recorder(tmp_path):
    with Recorder(tmp_path, "n1") as recorder, ThreadPoolExecutor(4) as pool:
        start(recorder)
        list(pool.map(recorder.synced, [0] * 200))
    assert check(tmp_path).records == 203


def test_a_misused_recorder_says_what_to_do(tmp_path):
    with pytest.raises(ValueError, match="is for node 'n2'"):
        start(Recorder(tmp_path, "n2"))
    with Recorder(tmp_path, "n1") as recorder:
        replica = start(recorder)
        with pytest.raises(ValueError, match="a new one for each start"):
            start(recorder)
        with pytest.raises(DecodeError, match="pass the Message"):
            recorder.sent(b"another format")
        for report in (recorder.sent, recorder.synced, recorder.carried_out):
            with pytest.raises(TypeError, match="expected"):
                report("text")
        recorder.carried_out(core.ResetTimer(core.Timer.ELECTION))
    recorder.synced(0)
    with pytest.raises(ValueError, match="until close"):
        replica.tick(2)
    assert check(tmp_path).records == 3


@pytest.mark.long
def test_progress_is_shown_only_on_a_terminal(recording, capsys, monkeypatch):
    monkeypatch.setattr(checker, "_RECORDS_PER_PROGRESS", 100)
    assert (run(recording, as_json=False), capsys.readouterr().err) == (0, "")
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    run(recording, as_json=False)
    assert re.fullmatch(r"(\rChecking: \d+%)+\r\x1b\[K", capsys.readouterr().err)


@pytest.mark.long
@pytest.mark.parametrize(
    "command", [["-S", "-m", "huffleraft.conformance"], ["-m", "huffleraft", "conformance"]]
)
def test_the_commands_exit_with_the_verdict(original, tmp_path, command):
    def call(*arguments):
        words = [sys.executable, *command, *arguments]  # -S leaves only the standard library
        return subprocess.run(words, cwd=ROOT, capture_output=True, text=True, check=False)

    assert "too little to judge" in call("--help").stdout
    assert (call(original).returncode, call(tmp_path).returncode) == (0, 2)
    failed = call(record(tmp_path, "written early"), "--json")
    report = json.loads(failed.stdout)
    assert (failed.returncode, report["verdict"]) == (1, "violated")
    assert {"obligation", "node", "boot", "time", "record"} < set(report["violations"][0])


@pytest.mark.parametrize("continues", [False, True])
def test_only_a_host_that_shuts_down_may_answer_without_the_core(tmp_path, continues):
    with Recorder(tmp_path, "n1") as recorder:
        replica = start(recorder)
        recorder.carried_out(core.Reply(1, core.Unknown(None)))
        if continues:
            replica.tick(2)
        else:
            recorder.carried_out(core.Halt("a step raised KeyboardInterrupt"))
    assert [one.obligation for one in check(tmp_path).violations] == ["O1"] * continues


@pytest.mark.long
@pytest.mark.parametrize("share", [0, 0.5, 0.9])
def test_a_recording_that_a_power_loss_has_cut_short_blames_nobody(tmp_path, share):
    with Lockstep(tmp_path) as cluster:
        cluster.run(2)
        cluster.start("c")
        cluster.run(2)
        whole = (file := tmp_path / "c.0002.rec").read_bytes()
        file.write_bytes(whole[: int(len(whole) * share)])
        cluster.start("c")
        cluster.run(0.5)
    report = check(tmp_path)
    assert report.verdict == "too little to judge"
    assert "c.0002.rec lacks writes" in str(report)

    file.write_bytes(whole)
    assert "lacks writes" not in str(check(tmp_path))
