"""The search `twice` fails a run that its seed does not determine."""

import asyncio
from functools import partial

import pytest

from jepsen_lite.targets.huffleraft.schedule import Schedule
from tests.tools.search.adapters import twice


def restart(order, _plan, _folder):
    """Return a schedule that restarts a node at a time that depends on the *order* of strings."""

    async def play(context):
        await asyncio.sleep(float(next(iter(order(f"0.{number}" for number in range(100))))))
        await context.cluster.kill(["n1"])
        await context.cluster.restart(["n1"])

    return Schedule(1, play)


ordered, unordered = partial(restart, sorted), partial(restart, set)


@pytest.mark.deep
@pytest.mark.parametrize("schedule,failures", [("ordered", []), ("unordered", ["repeatable"])])
def test_a_run_fails_if_it_depends_on_the_order_of_a_set(schedule, failures, tmp_path):
    result = twice(schedule=f"{__name__}:{schedule}").run(1, tmp_path)

    assert list(result.failures) == failures
