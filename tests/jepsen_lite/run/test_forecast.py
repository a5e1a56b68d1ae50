"""A run revises its estimate if the system takes longer than was assumed."""

import pytest

from tests.jepsen_lite.run import virtual
from tests.jepsen_lite.run.sweep.model import now


class SlowToReturn(virtual.Virtual):
    """Is ready *delay* seconds after each restart, which its first start does not reveal."""

    nodes, failover, rate, recovery_seconds, delay = 6, False, 5, 60, 0

    async def ready(self, node):
        return not self.added or now() > self.started_at + self.delay


@pytest.mark.long
@pytest.mark.parametrize("delay", [0, 20])
def test_the_estimate_follows_the_timers_of_the_system(delay, tmp_path, monkeypatch):
    revisions, target, progress = [], SlowToReturn(), virtual.Progress
    target.delay = delay

    def revise(left):
        revisions.append((now(), now() + left))

    monkeypatch.setattr(virtual, "Progress", lambda say: progress(say=say, revise=revise))
    virtual.run_virtually(target, tmp_path, faults="kill-one", time_limit=5)

    assert bool(revisions) == bool(delay)
    if delay:
        end = target.written_at
        assert len(revisions) <= 3
        assert any(at < end / 2 and 0.9 < total / end < 1.2 for at, total in revisions), (
            end,
            revisions,
        )
