"""A run revises its estimate if the system takes longer than was assumed."""

import pytest

from jepsen_lite.nemeses.journal import read_faults
from tests.jepsen_lite.run import virtual
from tests.jepsen_lite.run.split_brains import NamedPrimary, Primary
from tests.jepsen_lite.run.sweep.model import now


class SlowToReturn(virtual.Virtual):
    """Is ready *delay* seconds after each restart, which its first start does not reveal."""

    nodes, failover, rate, recovery_seconds, delay = 6, False, 5, 60, 0

    async def ready(self, node):
        return not self.added or now() > self.started_at + self.delay


@pytest.fixture
def revisions(monkeypatch):
    """The time of each revision, and the end that it predicts."""
    revisions, progress = [], virtual.Progress

    def revise(left):
        revisions.append((now(), now() + left))

    monkeypatch.setattr(virtual, "Progress", lambda say: progress(say=say, revise=revise))
    return revisions


@pytest.mark.long
@pytest.mark.parametrize("service", [Primary, NamedPrimary])
def test_the_estimate_includes_the_long_cuts_of_a_slow_system(service, tmp_path, revisions):
    target = service(12, splits=False)
    target.rate = 10

    virtual.run_virtually(target, tmp_path, faults="partition", time_limit=5)

    end = read_faults(tmp_path / "faults.jsonl")[-1].end_ns / 1e9
    assert len(revisions) <= 3
    assert any(at < end / 2 and 0.8 < total / end < 1.4 for at, total in revisions), (
        end,
        revisions,
    )


@pytest.mark.long
@pytest.mark.parametrize("delay", [0, 20])
def test_the_estimate_follows_the_timers_of_the_system(delay, tmp_path, revisions):
    target = SlowToReturn()
    target.delay = delay

    virtual.run_virtually(target, tmp_path, faults="kill-one", time_limit=5)

    assert bool(revisions) == bool(delay)
    if delay:
        end = target.written_at
        assert len(revisions) <= 3
        assert any(at < end / 2 and 0.9 < total / end < 1.2 for at, total in revisions), (
            end,
            revisions,
        )
