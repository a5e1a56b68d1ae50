"""A run sends its nodes only the signals that its options ask for."""

import pytest

from jepsen_lite import Role
from tests.jepsen_lite.run.virtual import Process, Virtual, run_virtually


class WithScheduler(Virtual):
    """Nothing shows that the scheduler works, so it may be a relay."""

    roles = (Role("app", failover=False), Role("scheduler", clients=False, failover=False))
    start_seconds = 1

    def extra_faults(self):
        return {"nudge": self.nudge}

    async def nudge(self, node, nodes):
        return True


@pytest.mark.long
@pytest.mark.parametrize(
    "given, expected",
    [
        ({"faults": "none"}, set()),
        ({"faults": "nudge"}, set()),
        ({"faults": "nudge", "fail_on_gaps": True}, {"SIGSTOP", "SIGCONT"}),
        ({"faults": "kill-one"}, {"SIGKILL"}),
        ({"schedule": "kill app"}, {"SIGKILL"}),
        ({"schedule": "pause app for=1"}, {"SIGSTOP", "SIGCONT"}),
        ({"faults": "nudge", "usual_kinds": frozenset({"kill-one"})}, set()),
        ({"faults": "nudge", "usual_kinds": frozenset({"pause-one"})}, {"SIGSTOP", "SIGCONT"}),
    ],
)
def test_a_node_is_paused_only_with_pauses_or_fail_on_gaps(tmp_path, monkeypatch, given, expected):
    sent, send = set(), Process._signal

    def record(process, number):
        sent.add(number.name)
        send(process, number)

    monkeypatch.setattr(Process, "_signal", record)
    run_virtually(WithScheduler(), tmp_path, time_limit=1, **given)
    assert sent == expected
