"""The async form of the manual's periodic task, in virtual time."""

import inspect
import sqlite3
from contextlib import asynccontextmanager, closing
from itertools import pairwise

import anyio
import pytest

from examples.scheduler.scheduler import TEMPORARY_ERRORS, Schedule, run_periodically
from huffleraft import MemoryCluster, NodeSettings
from huffleraft.errors import Overloaded
from tests.end_to_end.scheduler.manual import ASYNC_FORM, BLOCKING_FORM, FENCE
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = pytest.mark.anyio

PERIOD = 3


def test_the_manual_and_the_example_have_the_same_recipe():
    errors = f"TEMPORARY_ERRORS = ({', '.join(error.__name__ for error in TEMPORARY_ERRORS)})"
    for source in (errors, inspect.getsource(Schedule), inspect.getsource(run_periodically)):
        assert source in ASYNC_FORM
    assert errors in BLOCKING_FORM


@asynccontextmanager
async def running(task, clock=anyio.current_time):
    async with MemoryCluster.of_machines(Schedule, settings=NodeSettings()) as cluster:
        with anyio.fail_after(60):
            async with anyio.create_task_group() as tasks:
                for node in cluster.nodes:
                    tasks.start_soon(run_periodically, node, task, PERIOD, clock)
                yield cluster
                tasks.cancel_scope.cancel()


class Starts(list):
    """A task that records when it runs."""

    async def __call__(self, _lead, _token):
        self.append(anyio.current_time())

    def gaps(self):
        return pytest.approx([later - earlier for earlier, later in pairwise(self)], abs=0.2)


async def test_the_task_keeps_its_period_although_leaders_change_more_often():
    async with running(starts := Starts()) as cluster:
        for _ in range(6):
            await anyio.sleep(0.55 * PERIOD)
            await cluster["n1"].transfer_leadership()

    assert starts.gaps() == [PERIOD] * 3


@pytest.mark.parametrize("jump,gaps", [(-1e6, [PERIOD, PERIOD]), (1e6, [0, PERIOD, PERIOD])])
async def test_a_jump_of_the_clock_causes_neither_a_stall_nor_a_burst(jump, gaps):
    starts = Starts()
    async with running(starts, lambda: anyio.current_time() + (jump if starts else 0)):
        await anyio.sleep(2.5 * PERIOD)

    assert starts.gaps() == gaps


async def test_an_interrupted_run_is_repeated_at_once_and_fenced_off_in_the_same_term():
    runs = []

    async def task(lead, token):
        runs.append((lead.term, token))
        if len(runs) == 1:
            raise ExceptionGroup("from a task group", [Overloaded(1)])

    async with running(task):
        await anyio.sleep(PERIOD / 2)

    (first_term, first), (second_term, second) = runs
    assert first_term == second_term
    assert first < second
    exec(FENCE, page := {})
    with closing(sqlite3.connect(":memory:")) as database:
        database.execute("CREATE TABLE report AS SELECT '' AS text, 0 AS token")
        assert page["publish"](database, second, "new")
        assert not page["publish"](database, first, "late")
