"""Lets jepsen-lite check that the scheduler repeats no tick and loses no job.

jepsen-lite run --target examples/scheduler/target.py:Scheduler --time-limit 30

The workload `jobs` checks the jobs that its clients add, and an invariant checks the ticks. Both
learn what was run from the output of the processes, and not from the replicated state.
"""

import re
import sys
import time
from collections import defaultdict
from contextlib import suppress
from pathlib import Path

from huffleraft import SyncClient
from huffleraft.client import OperationFailed, Patience
from jepsen_lite import Request, Target
from jepsen_lite.checkers import CannotCheck, Illegal
from jepsen_lite.workload.catalogue import Jobs

PROGRAM = Path(__file__).resolve().with_name("scheduler.py")
MIN_TICKS = 20


def address_of(node):
    return f"{node.host}:{node.public['client']}"


def numbers(pattern, text):
    return [int(number) for number in re.findall(pattern, text)]


class Client:
    def __init__(self, node, records):
        self.records = records
        self.cluster = SyncClient(address_of(node), patience=Patience(total=1))
        self.files = {one.name: one.dir / "output" for one in (node, *node.peers)}

    def outputs(self):
        return {name: file.read_text() for name, file in self.files.items()}

    def unfinished(self, kind):
        return numbers(rf"{kind} (\d+)", " ".join(self.cluster.call("unfinished")))

    def submit(self, job):
        self.cluster.call("put", f"request {job}")

    def pending(self):
        return self.unfinished("request")

    def finished(self):
        line = r"\(request (\d+)\) is finished"
        return {name: numbers(line, text) for name, text in self.outputs().items()}

    def record_ticks(self):
        """Wait until the next tick is scheduled, and all ticks up to it have left the queue."""
        last = self.cluster.call("next_tick")
        while True:
            is_scheduled = self.cluster.call("next_tick") > last
            if is_scheduled and all(tick > last for tick in self.unfinished("tick")):
                self.records.append((last, self.outputs()))
                return
            time.sleep(0.1)

    def close(self):
        self.cluster.close()


class JobsAndTicks(Jobs):
    """Records the ticks in a last poll. The model `jobs` allows no operation of their own."""

    name = "jobs-and-ticks"
    methods = (*Jobs.methods, "record_ticks")

    def final(self):
        return [*super().final(), Request("poll", None, "ticks")]

    async def perform(self, call, request):
        if request.value == "ticks":
            await call("record_ticks")
        return await super().perform(call, request)


def check_ticks(last, outputs):
    """Check that no tick has two jobs, and that each tick up to *last* has a finished one."""
    jobs, finished = defaultdict(set), set()
    for text in outputs.values():
        for job, tick, event in re.findall(r"job (\d+) \(tick (\d+)\) is (\w+)", text):
            jobs[int(tick)].add(job)
            if event == "finished":
                finished.add(int(tick))
    if repeated := sorted(tick for tick in jobs if len(jobs[tick]) > 1):
        raise Illegal(f"these ticks were scheduled twice: {repeated}")
    if lost := sorted(set(range(1, last + 1)) - finished):
        raise Illegal(f"the jobs of these ticks were lost: {lost}")
    if last < MIN_TICKS:
        raise CannotCheck(f"fewer than {MIN_TICKS} ticks were scheduled")
    if sum("is scheduled" in text for text in outputs.values()) <= 1:
        raise CannotCheck("the scheduler never moved to another node")


class Scheduler(Target):
    """With `--option program=FILE`, it tests a changed copy of the scheduler."""

    workload = JobsAndTicks.name
    faults = ("kill", "pause", "isolate", "partition")
    rate = 30

    def __init__(self, program=PROGRAM):
        self.program = Path(program).resolve()
        self.records = []

    def prepare(self, me, nodes):
        self.records.clear()
        (me.dir / "output").touch()

    def commands(self, me, nodes):
        members = [f"{node.name}={address_of(node)}" for node in nodes]
        listen = f"{me.host}:{me.listen['client']}"  # not loopback in a network namespace
        options = ["--listen", listen, "--insecure", "--members", *members]
        options += ["--create"] if len(nodes) == 1 else []
        save_output = ["sh", "-c", 'exec "$@" >> output', "sh"]
        return [[*save_output, sys.executable, str(self.program), me.name, *options]]

    def client(self, node):
        return Client(node, self.records)

    def leader(self, nodes):
        leaders = {}
        for node in nodes:
            client = SyncClient(address_of(node), patience=Patience(total=0.3))
            with client, suppress(OperationFailed):
                if (status := client.status())["leader"] == node.name:
                    leaders[status["term"]] = node
        return leaders[max(leaders)] if leaders else None

    def extra_workloads(self):
        return {JobsAndTicks.name: JobsAndTicks}

    def invariants(self):
        return [self.each_tick_has_one_finished_job]

    def each_tick_has_one_finished_job(self, history):
        if not self.records:
            raise CannotCheck("the ticks have stopped, or their jobs stay in the queue")
        check_ticks(*self.records[-1])
