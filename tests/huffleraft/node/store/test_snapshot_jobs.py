"""How the steps of a snapshot share the writer thread with other work."""

import pytest

from huffleraft.node.store.database import CHECKPOINT_FRAMES
from huffleraft.node.store.snapshots import store as snapshot_store
from huffleraft.node.store.sqlite import open_sqlite
from tests.huffleraft.node.store.strategies import FOUNDING

pytestmark = pytest.mark.anyio

JOB_SECONDS = "huffleraft.node.store.snapshots.store._JOB_SECONDS"


@pytest.fixture
async def store(tmp_path, monkeypatch):
    monkeypatch.setattr(JOB_SECONDS, 3_600)
    opened, _ = await open_sqlite(tmp_path, found=FOUNDING)
    opened._writer.on_idle = lambda: False
    yield opened
    await opened.close()


@pytest.mark.parametrize("seconds, jobs", [(3_600, 1), (0, 5)])
async def test_steps_share_a_job_until_its_time_is_up(store, monkeypatch, seconds, jobs):
    monkeypatch.setattr(JOB_SECONDS, seconds)
    seen = []

    def steps():
        for _ in range(5):
            yield seen.append(store._writer._current)

    await store._in_steps(steps())
    assert len(set(map(id, seen))) == jobs


async def test_another_job_waits_only_for_the_current_step(store):
    order = []

    def steps():
        for number in range(4):
            if number == 1:
                store._writer.submit(lambda: order.append("other"))
            yield order.append(number)

    await store._in_steps(steps())
    assert order == [0, 1, "other", 2, 3]


async def test_checkpoints_keep_up_with_the_steps(store):
    frames = []

    def steps():
        for _ in range(8):
            store._database.wrote(CHECKPOINT_FRAMES)
            yield frames.append(store._database._frames)

    await store._in_steps(steps())
    assert max(frames) < 3 * CHECKPOINT_FRAMES


@pytest.mark.parametrize("waited, steps_in_turn", [(0, 1), (8, 4), (1_000, 10)])
async def test_a_copy_keeps_the_thread_for_a_share_of_its_wait(
    store, monkeypatch, waited, steps_in_turn
):
    taken = []
    monkeypatch.setattr(JOB_SECONDS, 2)
    monkeypatch.setattr(snapshot_store, "monotonic", lambda: len(taken))  # a step takes a second
    monkeypatch.setattr(store, "_has_jobs", lambda: True)
    store._advance((taken.append(n) for n in range(99)), -waited, 0.5)
    assert len(taken) == steps_in_turn
