"""The wait for a membership change keeps its timeout, and says truthfully how it ended."""

import anyio
import pytest

from huffleraft.client import MembersChanged
from huffleraft.client.repeating import repeat_until_done
from huffleraft.errors import MemberRefused, NoLeader
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401

pytestmark = pytest.mark.anyio

DONE = MembersChanged(members=(), removed=(), index=2, retry_after=None, attempts=())
LEARNING = MembersChanged(members=(), removed=(), index=1, retry_after=1.0, attempts=())


def steps(*outcomes):
    """Return a step with these outcomes. NoLeader is temporary, so it takes all the time left."""
    remaining = list(outcomes)

    async def step(seconds):
        outcome = remaining.pop(0)
        if isinstance(outcome, NoLeader):
            await anyio.sleep(seconds + 0.001)
        if isinstance(outcome, Exception):
            raise outcome
        return outcome

    return step


async def test_a_change_is_repeated_until_it_is_done():
    assert await repeat_until_done(steps(LEARNING, LEARNING, DONE), 60) is DONE


async def test_the_wait_ends_at_its_timeout_with_the_last_result():
    began = anyio.current_time()
    assert await repeat_until_done(steps(LEARNING, LEARNING, LEARNING), 2.5) is LEARNING
    assert anyio.current_time() - began == pytest.approx(2.5, abs=0.1)


async def test_a_step_that_the_deadline_cuts_short_does_not_hide_the_last_result():
    assert await repeat_until_done(steps(LEARNING, NoLeader(1)), 1.3) is LEARNING


@pytest.mark.parametrize("error, seconds", [(NoLeader(1), 60), (MemberRefused("no"), 1.3)])
async def test_only_an_error_of_the_first_step_is_definite(error, seconds):
    with pytest.raises(type(error)) as later:
        await repeat_until_done(steps(LEARNING, error), seconds)
    with pytest.raises(type(error)) as first:
        await repeat_until_done(steps(error), seconds)
    assert (first.value.definite, later.value.definite) == (True, False)
    assert str(later.value) == str(error)
