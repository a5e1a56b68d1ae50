"""`kv lock` runs generated trees of processes, and is disturbed while a rival waits for the lock.

Each process of a command keeps the pipe `alive` open. Its leaves run until the pipe `gate` closes.
Both contenders are limited to a prefix.
"""

import os
import random
import shlex
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from subprocess import TimeoutExpired

import pytest

from huffleraft import RaftStore, SyncClient
from huffleraft.client import Delete, End, Get, Patience, Put
from huffleraft.errors import HuffleraftError
from huffleraft.node.store.memory import MemoryDisk
from tests.huffleraft.node.http.proxies import mock_proxy
from tests.support.processes import TIMEOUT, Running, run
from tests.support.seed import SEED

STOP_SIGNALS = ("SIGTERM", "SIGINT", "SIGHUP", "SIGQUIT")
OWN_CODE, LOST = 7, 4
EXIT_CODES = {
    **{name: 128 + signal.Signals[name] for name in (*STOP_SIGNALS, "SIGUSR1", "SIGUSR2")},
    **dict.fromkeys(("SIGSTOP", "key deleted", "key replaced", "lease ended", "cut off"), LOST),
    **dict.fromkeys(("SIGTSTP", "command exits"), OWN_CODE),
    "SIGKILL": -signal.SIGKILL,
    "command killed": 128 + signal.SIGKILL,
}
"""The disturbances, each with the exit code that docs/store/locks.md gives for it."""

TRAPS = {
    "obeys": "",
    "ignores": "trap '' TERM INT HUP QUIT;",
    "cleans up": "".join(f"trap 'echo {one}; sleep .5; exit' {one[3:]};" for one in STOP_SIGNALS),
}


def draw_script(rng, depth, launchers):
    """Return a script that starts some processes and waits. Each leaf prints `ready`."""
    if depth == 0:
        return "echo ready; exec cat <&4"
    children = [
        rng.choice(list(TRAPS.values())) + draw_script(rng, rng.randrange(depth), launchers)
        for _ in range(rng.randint(1, 2))
    ]
    started = (f"{rng.choice(launchers)} sh -c {shlex.quote(one)} &" for one in children)
    return f"{' '.join(started)} wait"


def has_writers(pipe):
    with suppress(BlockingIOError):
        return os.read(pipe.fileno(), 1) != b""
    return True


def open_pipe(path, mode):
    os.mkfifo(path)
    return os.fdopen(os.open(path, mode | os.O_NONBLOCK), "rb")


def check_case(address, token, folder, disturbance):
    """Run one generated command, and yield a line for each property that does not hold."""
    rng, key = random.Random(f"{SEED} {folder.name}"), f"locks/{folder.name}"
    # A process in another session cannot be found once its parent has been killed.
    may_leave = shutil.which("setsid") and disturbance != "command killed"
    trap = rng.choice(list(TRAPS))
    tree = draw_script(rng, 3, ["", "setsid"] if may_leave else [""])
    script = f"{TRAPS[trap]} echo pid $$; {tree}; exit {OWN_CODE}"
    script = f"ulimit -c 0; exec 3>{folder}/alive 4<{folder}/gate; {script}"
    with ExitStack() as stack, ExitStack() as link:
        client = stack.enter_context(
            SyncClient(address, token=token, patience=Patience(total=TIMEOUT))
        )
        alive = stack.enter_context(open_pipe(folder / "alive", os.O_RDONLY))
        endpoint = link.enter_context(mock_proxy(address)) if disturbance == "cut off" else address
        options = ("--token-file", token, "lock", key, "--endpoints", endpoint, "--timeout", "30")
        gate = open_pipe(folder / "gate", os.O_RDWR)
        ttl = str(rng.choice([3, 4]))
        holder = stack.enter_context(
            Running("kv", *options, "--ttl", ttl, "--", "sh", "-c", script)
        )
        stack.enter_context(gate)  # closed first, which ends any process that was left behind
        holder.line(lambda _: holder.out.count("ready") == script.count("ready"))
        if rng.random() < 0.3:
            contender = run("kv", *options, "--wait", rng.choice(["0", "0.2"]), "--", "echo", "ran")
            if (contender.returncode, contender.stdout) not in ((0, b"ran\n"), (1, b"")):
                yield f"exit-code: a contender that does not wait ended with {contender}"
        match disturbance:
            case "key deleted":
                client.delete(key)
            case "key replaced":
                client.transact(Delete(key), Put(key, b"", ttl=1))
            case "lease ended":
                client.transact(
                    *(End(one.lease) for one in client.transact(Get(key)).steps[0].keys)
                )
            case "cut off":
                link.close()
            case "command killed":
                os.kill(int(holder.line("pid ").split()[1]), signal.SIGKILL)
            case name if name.startswith("SIG"):
                holder.send(signal.Signals[name])
        if EXIT_CODES[disturbance] == OWN_CODE:
            gate.close()
        try:
            with client.lock(key, ttl=60, timeout=TIMEOUT):
                # These hand the lock over before its holder can know.
                if has_writers(alive) and not disturbance.startswith(("key ", "lease ")):
                    yield "lock-exclusive: the command runs beside the next holder"
        except (TimeoutError, HuffleraftError) as error:
            yield f"lock-handed-over: {error}"
        holder.send(signal.SIGCONT)
        try:
            code = holder.process.wait(TIMEOUT)
        except TimeoutExpired:
            yield "lock-loss-noticed: `kv lock` still runs"
            return
        if has_writers(alive):
            yield "nothing-left: a process of the command has outlived `kv lock`"
    if code not in (EXIT_CODES[disturbance], LOST):  # a busy machine may cost any holder its lock
        yield f"exit-code: the command ran, and the exit code is {code}"
    is_owed_signal = disturbance in STOP_SIGNALS and trap == "cleans up" and code != LOST
    if is_owed_signal and disturbance not in holder.out:
        yield "signal-forwarded: the command did not get the signal"


@pytest.mark.full
def test_no_command_outlives_its_lock_and_the_exit_code_reports_what_happened(tmp_path):
    access, token = tmp_path / "access.toml", tmp_path / "token"
    limits = ("--role", "write", "--prefix", "locks/")
    token.touch(0o600)
    token.write_bytes(run("token", "create", "jobs", *limits, "--file", str(access)).stdout)

    def failures(number, disturbance):
        (folder := tmp_path / str(number)).mkdir()
        found = check_case(store.address, token, folder, disturbance)
        return [f"{line} (case {number}: {disturbance})" for line in found]

    cases = [*EXIT_CODES] * 3
    with (
        RaftStore.open(MemoryDisk(), access=access, listen="127.0.0.1:0", create=True) as store,
        ThreadPoolExecutor(8) as threads,
    ):
        lines = [line for one in threads.map(failures, range(len(cases)), cases) for line in one]
    assert not lines, "\n".join([f"HUFFLERAFT_SEED={SEED}", *lines])
