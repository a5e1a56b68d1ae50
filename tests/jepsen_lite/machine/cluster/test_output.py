"""The output of real processes: its times, and the exit that is quoted."""

import asyncio
import itertools
from types import SimpleNamespace

from jepsen_lite.machine.cluster.command_process import CommandProcess
from jepsen_lite.machine.cluster.returning import await_return
from jepsen_lite.machine.cluster.timed_log import TimedLog
from tests.jepsen_lite.machine.cluster.forking import eventually


def node(folder):
    now = itertools.count(1).__next__
    return CommandProcess("n1", folder, now=now, tell=[].append, lost=[].append)


def test_output_is_timed_while_the_node_runs_and_is_kept_unchanged_after_a_kill(tmp_path):
    process, flood = node(tmp_path), bytes(1_000_000) + b"\nhalf"

    async def scenario():
        script = r"head -c 1000000 /dev/zero; printf '\nhalf' >&2; exec sleep 600"
        await process.start([["sh", "-c", script]], {})
        try:
            await eventually(lambda: TimedLog(process.log).size_at(10**9) == len(flood))
        finally:
            await process.kill()
        await process.start([["echo", "again"]], {})
        await process.gone()

    asyncio.run(scenario())

    assert process.log.read_bytes() == flood + b"again\n"
    assert [mark.size - len(flood) for mark in TimedLog(process.log).marks[-2:]] == [0, 6]


def test_a_node_that_does_not_come_back_is_quoted_at_its_first_exit(tmp_path):
    process = node(tmp_path)
    process.log.write_text("an error before the power loss\n")
    scripts = iter(["echo page 7 is corrupted; seq 100; exit 3", "echo timed out; exit 4"])

    async def repair(_):
        await process.start([["sh", "-c", next(scripts)]], {})
        await process.gone()

    async def scenario():
        await repair(["n1"])
        return await await_return(SimpleNamespace(nodes={"n1": process}, repair=repair), None, 0)

    assert asyncio.run(scenario()).splitlines() == [
        "n1 exited with code 3, and with code 4 after another restart",
        "Before its first exit, it logged:",
        "page 7 is corrupted",
        *map(str, range(93, 101)),
    ]
