"""A server in another process is tested like one in Python, and its own faults are named."""

import json
import os
import re
import select
import signal
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from huffleraft.lab import check_stage
from huffleraft.lab.errors import NoServer
from huffleraft.lab.files import load_server, write_lab
from tests.lab.edits import SOURCE, edited
from tests.lab.test_messages import huffleraft

pytestmark = pytest.mark.long

HERE = Path(__file__).parent
COUNT_VOTE = "self.votes.add(sender)"
HALF = ("> len(self.peers) + 1", "> len(self.peers)")  # This shows only with four servers.


@pytest.fixture
def lab(tmp_path):
    def write(*replacements, adapter=()):
        folder = tmp_path / "my läb"
        folder.mkdir()
        server = edited(replacements, (HERE / "elections_only.py").read_text())
        (folder / "server.py").write_text("import os, sys\n" + server)
        (folder / "adapter.py").write_text(edited(adapter, (HERE / "adapter.py").read_text()))
        manifest = f"run = {json.dumps([sys.executable, '-S', 'adapter.py'])}\n"
        (folder / "lab.toml").write_text(manifest, "utf-8-sig", newline="\r\n")
        return folder

    return write


def check(folder, seeds=range(12), **options):
    with closing(load_server(folder)) as program:
        return check_stage(program, 1, seeds, **options)


def test_a_correct_program_passes_however_much_it_prints_to_stderr(lab):
    folder = lab(COUNT_VOTE, f"{COUNT_VOTE}; print('x' * 200_000, file=sys.stderr)")
    assert check(folder, advise=pytest.fail) is None


@pytest.mark.full
@pytest.mark.parametrize(
    "line, sentence, has_line",
    [
        ("[][7]", "panicked or threw: IndexError", True),
        ("1 / 0", "exited with code 1 while n. was running: ZeroDivisionError", True),
        ("os._exit(0)", "exited with code 0", False),
        ("os.kill(os.getpid(), 9)", "killed by signal 9", False),
        ("sys.exit('a: log.c:7: f: Assertion `n` failed.')", "running: a: log.c:7: f: As", False),
        ("while True: self.vote = 1", "hangs", True),
        ("print('a vote')", "printed 'a vote' on stdout", False),
        ("self.send([9], 'Own')", "but not to 9", True),
        ("self.send([sender], 'RequestVote')", "candidate_id must be an integer", True),
        ("self.call('sned')", "malformed line: .*sned", False),
    ],
)
def test_a_fault_of_the_program_is_named(line, sentence, has_line, lab, monkeypatch):
    monkeypatch.setattr("huffleraft.lab.programs.program.HASTY_SECONDS", 1)  # for a busy machine
    explanation = check(lab(COUNT_VOTE, line))
    assert re.search(sentence, explanation.splitlines()[0]), explanation
    assert re.findall(r"\.py:\d+: (.*)", explanation)[-3:].count(line) == has_line, explanation
    assert "adapter.py:" not in explanation
    assert "another result" not in explanation
    assert len(re.findall(r" \d+\. n\d", explanation)) == 3


@pytest.mark.full
@pytest.mark.parametrize("fault", ["[][7]", "input()"])
def test_stderr_appears_in_the_diagram(fault, lab, monkeypatch):
    monkeypatch.setattr("huffleraft.lab.shrink.SHRINK_STEPS", 0)
    explanation = check(lab(COUNT_VOTE, f"print('a vote', file=sys.stderr); {fault}"))
    assert explanation.count("prints: a vote") == 1


def test_a_program_that_does_not_flush_is_told_so(lab, monkeypatch):
    monkeypatch.setattr("huffleraft.lab.programs.program.SLOW_SECONDS", 0.1)
    monkeypatch.delenv("PYTHONUNBUFFERED", raising=False)
    with pytest.raises(NoServer, match="flush"):
        check(lab(adapter=("    sys.stdout.flush()\n", "")))


def test_a_variable_that_the_servers_share_is_named(lab):
    shared = ("self.id, self.peers = start", "Server.id, Server.peers = start")
    assert "behaviour does not repeat" in check(lab(*shared))


def test_a_server_that_works_only_because_of_a_shared_variable_fails(lab):
    start = "self.term, self.vote, self.votes = 0, None, set()"
    shared = (start, f"{start}\n        if self.id == 1: Server.pause = 100")
    explanation = check(lab(*shared, "randint(150,", "randint(50 + self.pause,"))
    assert "no attribute 'pause'" in explanation.splitlines()[0]
    assert "behaviour does not repeat" in explanation


def test_a_failure_reads_the_same_with_any_number_of_jobs_and_when_repeated(lab):
    folder = lab(*HALF)
    alone, shared = (huffleraft("lab", "run", "--jobs", jobs, cwd=folder) for jobs in "13")
    [(repeat, seed)] = re.findall(r"Repeat: huffleraft (.* (\d+))", alone.stdout)
    assert int(seed) >= 10, "a worker must find it"
    assert alone.stdout == shared.stdout == huffleraft(*repeat.split(), cwd=folder).stdout
    assert (shared.returncode, shared.stderr) == (1, "")
    assert "another result" not in alone.stdout


@pytest.mark.parametrize(
    "number, peers",
    [(signal.SIGINT, 4), (signal.SIGTERM, 2), (signal.SIGKILL, 4), (signal.SIGKILL, 2)],
)
def test_a_spinning_program_does_not_outlive_the_command(number, peers, lab):
    # Only the workers get runs with four peers. The pipe ends once all its writers have exited.
    spin = "os.write(os.open('alive', os.O_WRONLY), b'x'); exec('while True: pass')"
    folder = lab(COUNT_VOTE, f"{COUNT_VOTE}\n            if len(self.peers) == {peers}: {spin}")
    os.mkfifo(folder / "alive")
    command = [sys.executable, "-m", "huffleraft", "lab", "run", "--jobs", "2"]
    with (
        os.fdopen(os.open(folder / "alive", os.O_RDONLY | os.O_NONBLOCK), "rb", 0) as alive,
        subprocess.Popen(
            command,
            cwd=folder,
            stderr=subprocess.PIPE,
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # noqa: PLW1509
        ) as process,
    ):
        assert select.select([alive], [], [], 100)[0]
        process.send_signal(number)
        assert b"Traceback" not in process.communicate()[1]
        assert process.returncode in {130, -signal.SIGKILL}
        while alive.read(100) != b"":
            assert select.select([alive], [], [], 30)[0]


def test_the_death_of_a_worker_is_a_failure(tmp_path):
    dies = f"{COUNT_VOTE}; len(self.host.peers) > 2 and __import__('os')._exit(0)"
    (tmp_path / "raft.py").write_text(edited((COUNT_VOTE, dies)))
    done = huffleraft("lab", "run", "--jobs", "2", cwd=tmp_path)
    assert done.returncode == 1
    assert "--stage 1 --seed" in done.stdout


def test_a_server_with_five_stages_passes_them_and_never_the_sixth(tmp_path):
    (tmp_path / "raft.py").write_text(SOURCE)
    done = huffleraft("lab", "run", "raft.py", "--runs", "1", cwd=tmp_path)
    assert (done.returncode, done.stdout.count("passed")) == (0, 5)
    assert "stage 6, clients: not tested" in done.stdout
    assert "on_read" in check_stage(load_server(tmp_path), 6)


@pytest.mark.parametrize(
    "manifest, code, words",
    [
        (None, 2, "set `run`"),
        ('run = "ruby a.rb"', 2, "Expected `array`"),
        ('run = ["no-such-language"]', 2, "not installed"),
        ('run = ["true"]\nbuild = ["sh", "-c", "echo a.c:1: oops; exit 3"]', 1, "a.c:1: oops\n"),
        ('run = ["true"]', 1, "before it responded to hello"),
    ],
)
def test_a_program_that_cannot_start_says_why(manifest, code, words, tmp_path):
    write_lab(tmp_path, "other")
    if manifest:
        (tmp_path / "lab.toml").write_text(manifest)
    done = huffleraft("lab", "run", cwd=tmp_path)
    assert done.returncode == code
    assert words in done.stdout + done.stderr
