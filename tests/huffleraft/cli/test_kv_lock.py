"""`kv lock`: no process of its command runs beside the next holder."""

import os
import pty
import select
import signal
import subprocess
import sys
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import pytest

from huffleraft import RaftStore, SyncClient
from huffleraft.client import Patience
from huffleraft.node.store.memory import MemoryDisk
from tests.support.ports import free_addresses
from tests.support.processes import TIMEOUT, Running, run

WORKER = "sh -c 'echo started; exec sleep 100'"
SCRIPTS = {
    "child": f"{WORKER}; echo done",
    "background": f"{WORKER} & wait",
    "own session": f"setsid {WORKER}; echo done",
}
STUBBORN = f"trap '' TERM; {WORKER}; echo done"


@pytest.fixture(scope="module")
def store():
    with RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as opened:
        yield opened


@pytest.fixture
def client(store):
    with SyncClient(store.address, patience=Patience(total=TIMEOUT)) as opened:
        yield opened


class Job:
    """Runs scripts under one lock.  All of their processes hold a pipe open until they exit."""

    def __init__(self, address, folder):
        self.key = folder.name
        self.command = ("kv", "lock", self.key, "--endpoints", address, "--timeout", "30")
        self._pipe = folder / "pipe"
        os.mkfifo(self._pipe)
        self.reader = os.open(self._pipe, os.O_RDONLY | os.O_NONBLOCK)

    @contextmanager
    def running(self, script, ttl=60):
        script = f"ulimit -c 0; exec 3>{self._pipe}; {script}"
        with Running(*self.command, "--ttl", str(ttl), "--", "sh", "-c", script) as running:
            running.line("started")
            yield running

    def has_processes(self):
        with suppress(BlockingIOError):
            return os.read(self.reader, 1) != b""
        return True


@pytest.fixture
def job(store, tmp_path):
    job = Job(store.address, tmp_path)
    yield job
    os.close(job.reader)


@pytest.mark.long
@pytest.mark.parametrize(
    "script, signum",
    [
        *((name, signal.SIGTERM) for name in SCRIPTS),
        *(("child", signum) for signum in (signal.SIGINT, signal.SIGHUP, signal.SIGQUIT)),
        pytest.param("background", signal.SIGINT, marks=pytest.mark.full),  # `&` ignores SIGINT
    ],
)
def test_a_signal_stops_the_whole_command_before_the_lock_is_free(job, client, script, signum):
    if script == "own session" and not Path("/proc/self").exists():
        pytest.skip("descendants are found through /proc")
    if signal.getsignal(signum) == signal.SIG_IGN:
        pytest.skip("the tests run with this signal ignored")
    with job.running(SCRIPTS[script]) as running:
        running.send(signum)
        with client.lock(job.key, timeout=TIMEOUT):
            assert not job.has_processes()
        assert running.end() == 128 + signum


def test_a_command_cleans_up_under_the_lock(job, client, tmp_path):
    os.mkfifo(resume := tmp_path / "go-on")
    with job.running(f"trap 'echo cleaning; cat {resume}; exit' TERM; {WORKER} & wait") as running:
        running.send(signal.SIGTERM)
        running.line("cleaning")
        assert client.get(job.key)
        resume.write_text("clean\n")
        assert running.end() == 143
        assert running.out[-1] == "clean"


@pytest.mark.full
def test_the_lock_is_renewed_until_a_stubborn_command_is_killed(job, client):
    with job.running(STUBBORN, ttl=3) as running:
        running.send(signal.SIGTERM)
        with client.lock(job.key, timeout=TIMEOUT):
            assert not job.has_processes()
        assert running.end() == 143


@pytest.mark.long
@pytest.mark.parametrize("signum", [signal.SIGKILL, signal.SIGSTOP])
def test_the_command_does_not_outlive_the_lock_of_a_dead_or_frozen_wrapper(job, client, signum):
    with job.running(STUBBORN, ttl=2) as running:
        running.send(signum)
        with client.lock(job.key, timeout=TIMEOUT):
            assert not job.has_processes()
        running.send(signal.SIGCONT)
        assert running.end() == (4 if signum == signal.SIGSTOP else -signum)


@pytest.mark.long
def test_a_lost_lock_stops_the_command_and_reports_that_it_ran(job, client):
    with job.running(SCRIPTS["child"], ttl=2) as running:
        client.delete(job.key)
        running.process.wait(TIMEOUT)
        assert not job.has_processes()
        assert running.end() == 4
        assert "was lost while the command ran" in running.error_line()


@pytest.mark.full
def test_the_command_gets_sigterm_before_an_unreachable_lock_expires(tmp_path):
    script = f"trap 'echo asked' TERM; (trap '' TERM; {WORKER}) & wait; wait"
    with ExitStack() as stack:
        with RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store:
            job = Job(store.address, tmp_path)
            stack.callback(os.close, job.reader)
            running = stack.enter_context(job.running(script, ttl=4))
        assert running.process.wait(TIMEOUT) == 4
        assert not job.has_processes()
        running.line("asked")


def test_a_killed_command_takes_its_children_along(job):
    with job.running("sleep 100 & echo started; kill -KILL $$") as running:
        assert running.process.wait(TIMEOUT) == 137
        assert not job.has_processes()


def test_other_signals_do_not_stop_the_command(job):
    script = "trap 'exit 7' USR1; echo started; while :; do sleep 1; done"
    with job.running(script) as running:
        running.send(signal.SIGTSTP)
        running.send(signal.SIGUSR1)
        assert running.end() == 7


def test_a_signal_ends_the_wait_and_leaves_the_queue(job, client):
    waiter = (*job.command, "--ttl", "60", "--", "echo", "ran")
    with client.lock(job.key, ttl=60) as lock, Running(*waiter) as running:
        while client.get(job.key).served.index < lock.number + 2:  # its session, and its Acquire
            assert running.process.poll() is None
        running.send(signal.SIGTERM)
        assert (running.end(), running.out, running.err) == (143, [], [])
    with client.lock(job.key, timeout=0):
        pass


DISCARD_THE_EXIT = """
import contextlib, signal
from huffleraft.cli import main
from huffleraft.client.locking import waiting

def discard_the_exit(*_):
    with contextlib.suppress(SystemExit):
        signal.raise_signal(signal.SIGTERM)

waiting.check_argument = discard_the_exit
main()
"""


@pytest.mark.long
@pytest.mark.parametrize("must_wait", [True, False])
def test_a_signal_is_not_lost_if_a_library_discards_its_exception(job, client, must_wait):
    command = [sys.executable, "-c", DISCARD_THE_EXIT, *job.command, "--ttl", "60", "sleep", "100"]
    with client.lock(job.key if must_wait else "another", ttl=60):
        done = subprocess.run(command, capture_output=True, timeout=TIMEOUT, check=False)
    assert (done.returncode, done.stderr) == (143, b"")
    with client.lock(job.key, timeout=0):
        pass


@pytest.mark.long
def test_an_ignored_signal_stays_ignored(job):
    command = [sys.executable, "-m", "huffleraft", *job.command, "--"]
    script = "kill -HUP $PPID $$; exit 7"
    done = subprocess.run(["nohup", *command, "sh", "-c", script], capture_output=True, check=False)
    assert done.returncode == 7


@pytest.mark.long
def test_kv_lock_has_the_documented_exit_codes(job, client):
    assert (
        run(*job.command, "--", "sh", "-c", "read code; exit $code", given=b"9\n").returncode == 9
    )
    assert run(*job.command, "--", "/no/such/program").returncode == 2
    assert run(*job.command, "--wait", "nan", "--", "true").returncode == 2
    with client.lock(job.key, timeout=0):
        assert run(*job.command, "--wait", "0", "--", "true").returncode == 1
    unreachable = ("--endpoints", free_addresses(1)[0], "--timeout", "1")
    assert run("kv", "lock", "job", *unreachable, "--", "true").returncode == 3


@pytest.mark.full
def test_a_command_can_read_from_the_terminal_and_gives_it_back(job):
    asking = "echo ready; read a; echo got-$a; read a; echo got-$a; read a"
    lock = [sys.executable, "-m", "huffleraft", *job.command, "--", "sh", "-c", asking]
    script = '"$@"; echo code-$?; read b; echo after-$b'
    ours, theirs = pty.openpty()
    shown = b""

    def expect(text):
        nonlocal shown
        while text not in shown:
            assert select.select([ours], [], [], TIMEOUT)[0], shown
            shown += os.read(ours, 1000)

    def log_in():
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        os.login_tty(theirs)

    with subprocess.Popen(["sh", "-c", script, "sh", *lock], preexec_fn=log_in) as shell:  # noqa: PLW1509
        try:
            for wanted, typed in [
                (b"ready", b"one\n"),
                (b"got-one", b"\x1atwo\n"),  # Ctrl-Z
                (b"got-two", b"\x03"),  # Ctrl-C
                (b"code-130", b"three\n"),
            ]:
                expect(wanted)
                os.write(ours, typed)
            expect(b"after-three")
        finally:
            os.close(ours)
            os.close(theirs)
            shell.kill()


@pytest.mark.long
def test_the_command_inherits_the_descriptors_that_the_shell_opened(store):
    lock = f"{sys.executable} -m huffleraft kv lock --endpoints {store.address} job"
    script = f"{lock} -- sh -c 'echo passed on >&3' 3>&1"
    done = subprocess.run(["sh", "-c", script], capture_output=True, check=True, timeout=TIMEOUT)
    assert done.stdout == b"passed on\n"
