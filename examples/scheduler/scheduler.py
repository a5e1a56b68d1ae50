"""Three processes, in which the leader schedules a job for each tick and every node runs jobs.

Run each line in its own terminal. Then kill or pause any process, and watch the others.

python examples/scheduler/scheduler.py n1
python examples/scheduler/scheduler.py n2
python examples/scheduler/scheduler.py n3

Each tick is scheduled once. Its job runs at least once, because a worker that is only slow cannot
be told from one that has died.
"""

import argparse
import signal
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

import anyio

from huffleraft import At, RaftMachine, command, query
from huffleraft.errors import LeadershipLost, NoLeader, OutcomeUnknown, Overloaded, ReadTimedOut
from huffleraft.raftstore import Leadership

MEMBERS = ("n1=127.0.0.1:7301", "n2=127.0.0.1:7302", "n3=127.0.0.1:7303")
TEMPORARY_ERRORS = (LeadershipLost, NoLeader, OutcomeUnknown, Overloaded, ReadTimedOut)
TICK_SECONDS = 0.2
JOB_SECONDS = 2.0
"""How long a worker has to finish a job before the job is given to another worker."""


class Schedule:
    """The replicated state of a periodic task."""

    due: float = 0.0

    @query
    def next_run(self) -> float:
        """Return the Unix time at which the task is due."""
        return self.due

    @command
    def start_run(self, at: At = At.FILLED_IN) -> int:
        """Return a fencing token that is higher than every earlier one."""
        return at.index

    @command
    def finish_run(self, due: float) -> None:
        """Store when the task is due again."""
        self.due = due


async def run_periodically(
    machine: RaftMachine[Any],
    task: Callable[[Leadership[Any], int], Awaitable[None]],
    period: float,
    clock: Callable[[], float] = time.time,
) -> None:
    """Call *task* with a fencing token every *period* seconds, whenever this node leads."""
    while True:
        try:
            async with machine.leadership() as lead:
                while True:
                    left = await lead.call("next_run") - clock()
                    await anyio.sleep(max(0, min(left, period)))  # A clock may have been ahead.
                    started = clock()
                    await task(lead, await lead.call("start_run"))
                    await lead.call("finish_run", started + period)
        except* TEMPORARY_ERRORS:  # `except*` also catches them from a task group in the task.
            pass


@dataclass
class Job:
    """An unfinished job. A worker may take it once the cluster's time reaches `available_at`."""

    id: int
    name: str
    available_at: float


class Jobs(Schedule):
    """The replicated state: the last tick, and the unfinished jobs by id."""

    tick: int = 0
    jobs: dict[int, Job]

    def __init__(self) -> None:
        self.jobs = {}

    @command
    def put(self, name: str, at: At = At.FILLED_IN) -> Job:
        """Add a job. Any node or client may call this."""
        self.jobs[at.index] = Job(at.index, name, at.time)
        return self.jobs[at.index]

    @command
    def put_tick(self, tick: int, at: At = At.FILLED_IN) -> Job:
        """Add the job for *tick*. A second call with the same tick would add a second job."""
        self.tick = tick
        return self.put(f"tick {tick}", at)

    @query
    def next_tick(self) -> int:
        """Return the first tick that has no job yet."""
        return self.tick + 1

    @command
    def take(self, at: At = At.FILLED_IN) -> Job | None:
        """Hand out the job that has been available the longest, if there is one."""
        if not self.has_work(at):
            return None
        job = min(self.jobs.values(), key=lambda job: (job.available_at, job.id))
        job.available_at = at.time + JOB_SECONDS
        return job

    @command
    def done(self, job_id: int) -> None:
        """Remove a finished job, unless another worker has finished it first."""
        self.jobs.pop(job_id, None)

    @query
    def has_work(self, at: At = At.FILLED_IN) -> bool:
        """Return whether a job is new or overdue."""
        return any(job.available_at <= at.time for job in self.jobs.values())

    @query
    def unfinished(self) -> list[str]:
        """Return the names of the jobs that are waiting or running."""
        return [job.name for job in self.jobs.values()]


async def schedule(machine: RaftMachine[Jobs]) -> None:
    """Schedule the ticks whenever this node leads."""

    async def add_tick(lead: Leadership[Jobs], _token: int) -> None:
        tick = await lead.call(Jobs.next_tick)
        # `machine.call` could forward this tick to a new leader that already has it.
        # `lead.call` cannot, so only a write to another system would need the token.
        job = await lead.call(Jobs.put_tick, tick)
        print(f"job {job.id} ({job.name}) is scheduled", flush=True)

    await run_periodically(machine, add_tick, TICK_SECONDS)


async def work(machine: RaftMachine[Jobs]) -> None:
    """Run one job at a time."""
    while True:
        with suppress(*TEMPORARY_ERRORS):
            # A query's time advances only with commands, so an overdue job may wake nobody.
            with suppress(TimeoutError):
                await machine.wait_for(Jobs.has_work, timeout=JOB_SECONDS)
            if job := await machine.call(Jobs.take):
                await anyio.sleep(0.25)  # Do your own work here.
                print(f"job {job.id} ({job.name}) is finished", flush=True)
                # Report the job even after SIGTERM, or another worker would repeat it.
                with anyio.move_on_after(JOB_SECONDS, shield=True):
                    await machine.call(Jobs.done, job.id)


async def main() -> None:
    """Run one node, with its scheduler and its worker, until SIGTERM or Ctrl-C."""
    parser = argparse.ArgumentParser()
    parser.add_argument("node")
    parser.add_argument("--members", nargs="+", default=MEMBERS, metavar="NODE=HOST:PORT")
    parser.add_argument("--listen", help="by default, the node's address among the members")
    parser.add_argument("--insecure", action="store_true", help="listen beyond loopback")
    parser.add_argument("--create", action="store_true", help="the first start of an only member")
    args = parser.parse_args()
    members = dict(member.split("=") for member in args.members)
    if args.node not in members:
        parser.error(f"the node must be one of {', '.join(members)}")
    node = RaftMachine.open(
        Jobs,
        f"data/scheduler/{args.node}",
        node_id=args.node,
        listen=args.listen or members[args.node],
        advertise=members[args.node],
        bootstrap=members,
        create=args.create or None,
        insecure=args.insecure,
    )
    with anyio.open_signal_receiver(signal.SIGTERM, signal.SIGINT) as signals:
        async with node as machine, anyio.create_task_group() as tasks:
            tasks.start_soon(schedule, machine)
            tasks.start_soon(work, machine)
            await anext(signals)
            tasks.cancel_scope.cancel()  # The tasks clean up, and then the node hands over.


if __name__ == "__main__":
    anyio.run(main)
