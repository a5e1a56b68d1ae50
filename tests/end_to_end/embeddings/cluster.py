"""Runs the members in examples/embedding as processes, and talks to them as a reader would."""

import ast
import itertools
import subprocess
import sys
import time
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Condition, Thread

from tests.support.nodes import make_layout

EXAMPLES = Path(__file__).parents[3] / "examples" / "embedding"
NAMES = ["asyncio", "trio", "threads", "twisted", "gevent", "step", "tcp", "sqlite"]
TIMEOUT = 60


class Process:
    """One start of one member, and the lines that it has printed."""

    def __init__(self, command, changed):
        self.lines, self.has_exited, self._changed = [], False, changed
        self.popen = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT
        )
        self._reader = Thread(target=self._read)
        self._reader.start()

    def _read(self):
        for line in self.popen.stdout:
            with self._changed:
                self.lines.append(line.decode().rstrip())
                self._changed.notify_all()
        with self._changed:
            self.has_exited = True
            self._changed.notify_all()

    def printed(self, label):
        prefix = f"{label}: "
        return [line.removeprefix(prefix) for line in self.lines if line.startswith(prefix)]

    @property
    def notes(self):
        return ast.literal_eval(["[]", *self.printed("notes")][-1])

    def kill(self):
        self.popen.kill()
        self.wait()

    def wait(self):
        code = self.popen.wait(TIMEOUT)
        self._reader.join()
        self.popen.stdout.close()
        with suppress(BrokenPipeError):
            self.popen.stdin.close()
        return code


class Cluster:
    """The members n1 to n3, and n4 if it is started. *examples* names each member's example."""

    def __init__(self, directory, *examples, source=EXAMPLES):
        self.directory, self.recordings = directory, directory / "recordings"
        self.addresses = make_layout(4, directory / "ports").addresses
        self.running, self.committed = {}, []
        self._examples = dict(zip(self.addresses, itertools.cycle(examples)))
        self._source, self._changed, self._numbers = source, Condition(), itertools.count(1)
        self._started = []

    def __enter__(self):
        for node in ("n1", "n2", "n3"):
            self.start(node)
        return self

    def __exit__(self, *_):
        for node, process in self._started:
            process.kill()
            sys.stdout.write("".join(f"{node}: {line}\n" for line in process.lines[-30:]))

    def start(self, node, *python_options):
        members = ",".join(f"{one}={self.addresses[one]}" for one in ("n1", "n2", "n3"))
        options = ["--join", self.addresses[node]] if node == "n4" else ["--members", members]
        command = [sys.executable, *python_options, self._source / "run.py", self._examples[node]]
        self._launch(node, [*command, node, self.directory, *options])

    @contextmanager
    def alone(self, command):
        """Run only n1, with the given command. Use this instead of entering the cluster."""
        self._launch("n1", command)
        try:
            yield
        finally:
            self.__exit__()

    def _launch(self, node, command):
        self.running[node] = Process(command, self._changed)
        self._started.append((node, self.running[node]))

    def kill(self, node):
        self.running.pop(node).kill()

    def stop(self, node):
        """End the member's input, and require a clean exit."""
        process = self.running.pop(node)
        process.popen.stdin.close()
        assert (process.wait(), process.printed("halted")) == (0, ["stopped"])
        assert not any("Traceback" in line for line in process.lines)

    def break_disk(self, node):
        """Make the member's next write fail, by moving its directory away."""
        (self.directory / node).rename(self.directory / f"{node}.away")

    def repair_disk(self, node):
        (self.directory / f"{node}.away").rename(self.directory / node)

    def wait_for(self, condition):
        with self._changed:
            assert self._changed.wait_for(condition, TIMEOUT), "timed out"

    def ask(self, node, line):
        """Type *line* at *node*. Return the outcome, or "" if the member exits without one."""
        process = self.running[node]
        before = len(process.printed("outcome"))
        with suppress(BrokenPipeError):
            process.popen.stdin.write(f"{line}\n".encode())
            process.popen.stdin.flush()
        self.wait_for(lambda: process.has_exited or len(process.printed("outcome")) > before)
        return "".join(process.printed("outcome")[before:])

    def retry(self, lines, expected="Committed", nodes=None):
        """Type *lines* at the members in turn, until one succeeds. Return that member and line."""
        deadline = time.monotonic() + TIMEOUT
        for line in lines:
            for node in nodes or self.running:
                outcome = self.ask(node, line)
                if outcome.startswith(expected):
                    return node, line
                if not outcome.startswith("Rejected"):  # the line may have taken effect
                    break
            assert time.monotonic() < deadline, f"{line} did not succeed"
            with self._changed:
                self._changed.wait(0.1)  # members print nothing when they win an election
        raise AssertionError("no lines are left")

    def commit(self, count=1):
        """Commit *count* new notes, and return the member that was the leader for the last one."""
        for _ in range(count):
            leader, note = self.retry(f"note-{number}" for number in self._numbers)
            self.committed.append(note)
        return leader

    def agree(self):
        """Wait until all members have the same notes, with each committed one once, in order."""
        processes = list(self.running.values())
        self.wait_for(lambda: all(self.committed[-1] in one.notes for one in processes))
        self.wait_for(lambda: all(one.notes == processes[0].notes for one in processes))
        assert [note for note in processes[0].notes if note in self.committed] == self.committed
