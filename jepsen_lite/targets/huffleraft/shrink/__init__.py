"""Replay a recorded run in simulated time, and shrink it to the fewest steps that still fail.

    steps = recorded_steps(run_folder)
    replay(recorded_plan(run_folder), steps, folder).check("once").valid

A seed can reproduce only a whole run, because leaving out one fault would change all later faults.
Shrinking therefore works on a recorded schedule, which lists each fault and operation with its
start time and arguments.

Read the modules in this order: `steps`, `schedule` (executes the steps), `subprocesses` (runs a
replay and checks it), `shrink`, and `saved` (writes the result as a test). This package exports
everything that such a test imports, and its public path is `jepsen_lite.replay`.
"""

from jepsen_lite.machine.proxy import Link
from jepsen_lite.nemeses import (
    Cut,
    Delay,
    Join,
    Kill,
    Pause,
    RemoveLeader,
    Replace,
    Transfer,
)
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.shrink.saved import saved_test
from jepsen_lite.targets.huffleraft.shrink.shrink import Shrinking
from jepsen_lite.targets.huffleraft.shrink.steps import (
    TimedFault,
    TimedOperation,
    recorded_plan,
    recorded_steps,
)
from jepsen_lite.targets.huffleraft.shrink.subprocesses import Replays, replay

__all__ = [
    "Cut",
    "Delay",
    "Join",
    "Kill",
    "Link",
    "Pause",
    "Plan",
    "RemoveLeader",
    "Replace",
    "Replays",
    "Shrinking",
    "TimedFault",
    "TimedOperation",
    "Transfer",
    "Verdict",
    "recorded_plan",
    "recorded_steps",
    "replay",
    "saved_test",
]
