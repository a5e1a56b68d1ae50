"""Both forms of the manual's periodic task, and the example, in processes that get SIGTERM."""

import inspect
import signal
import time
from contextlib import ExitStack, contextmanager, suppress

import pytest

from examples.scheduler import scheduler
from examples.scheduler.scheduler import Schedule
from huffleraft import NodeSettings, RaftMachine
from huffleraft.errors import TransferRefused
from tests.end_to_end.scheduler.manual import ASYNC_FORM, BLOCKING_FORM
from tests.support.nodes import make_layout
from tests.support.processes import TIMEOUT, Running

pytestmark = pytest.mark.long

CLASS = f"from huffleraft import At, RaftMachine, command, query\n{inspect.getsource(Schedule)}"
PROGRAMS = {
    "asyncio": f"{ASYNC_FORM}\nanyio.run(serve, NODE)",
    "trio": f"{ASYNC_FORM}\nanyio.run(serve, NODE, backend='trio')",
    "blocking": f"{CLASS}\n{BLOCKING_FORM}\nserve(NODE)",
}
ENDLESS_WORK = {
    "anyio.sleep(1)": "anyio.sleep_forever()",
    "time.sleep(1)": "while lead.is_held: time.sleep(0.01)",
}
NEVER_CAMPAIGNS = NodeSettings(election_min=1.5, election_max=1e6, lease_reads=True)
"""Lease reads delay the early election after the leader's connections close."""

every_form = pytest.mark.parametrize("form", PROGRAMS)


@contextmanager
def leading(program, folder):
    """Yield a process that runs *program* as n1, and two nodes that lead only by a transfer."""
    members = dict(make_layout(3, folder).addresses)

    def options(name):
        return {"node_id": name, "listen": members[name], "bootstrap": members}

    settings = "NodeSettings(election_min=1.5, election_max=2, lease_reads=True)"
    node = f"RaftMachine.open(Schedule, sys.argv[1], settings={settings}, **{options('n1')})"
    source = f"import sys\nfrom huffleraft import NodeSettings\n{program.replace('NODE', node)}"
    with ExitStack() as stack:
        others = [
            stack.enter_context(
                RaftMachine.open(Schedule, folder / name, settings=NEVER_CAMPAIGNS, **options(name))
            )
            for name in ("n2", "n3")
        ]
        yield stack.enter_context(Running(folder / "n1", module=("-c", source))), others


def transfer(node, to):
    """Transfer leadership, which a new leader refuses until it has heard from *to*."""
    deadline = time.monotonic() + TIMEOUT
    while time.monotonic() < deadline:
        with suppress(TransferRefused):
            return node.transfer_leadership(to)
    return node.transfer_leadership(to)


def terminate(process):
    process.send(signal.SIGTERM)
    assert process.end() == 0, process.report()
    assert "Traceback" not in "".join(process.err), process.report()


@pytest.mark.full
@every_form
def test_a_run_cleans_up_and_stays_due_after_a_transfer_and_after_sigterm(form, tmp_path):
    program = PROGRAMS[form]
    for short, endless in ENDLESS_WORK.items():
        program = program.replace(short, endless)
    with leading(program, tmp_path) as (process, (other, third)):
        first = process.line("sending report")
        transfer(other, "n2")
        process.line("cleaned up")
        transfer(other, "n1")
        second = process.line(lambda line: "sending report" in line and line != first)
        term = max(node.status()["term"] for node in (other, third))

        terminate(process)

        assert max(node.status()["term"] for node in (other, third)) > term, "no hand-over"
        assert int(first.split()[-1]) < int(second.split()[-1])
        assert process.out[-1] == "cleaned up"
        assert other.call(Schedule.next_run) == 0


@pytest.mark.full
@pytest.mark.parametrize("leader", ["n1", "n2"])
def test_sigterm_stops_a_blocking_loop_that_waits_for_its_period_or_to_lead(leader, tmp_path):
    started = time.time()
    with leading(PROGRAMS["blocking"], tmp_path) as (process, (other, _)):
        assert other.wait_for(Schedule.next_run, timeout=TIMEOUT) > started + 60
        if leader != "n1":
            transfer(other, leader)

        terminate(process)

        assert process.out.count("cleaned up") == 1


def test_the_example_exits_cleanly_on_sigterm(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    member = f"n1={make_layout(1, tmp_path).addresses['n1']}"
    with Running("n1", "--members", member, "--create", module=(scheduler.__file__,)) as process:
        process.line("(tick 2) is finished")
        terminate(process)
