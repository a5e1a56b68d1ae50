"""A chaos test suite that injects faults into any cluster and checks what its clients observed.

    result = run_target(MyService, workload="set", faults="kill,partition", time_limit=20)
    assert result.passed, result

The vocabulary is Jepsen's, and the names in backticks are modules of this package. A `target`
describes a system, and `targets` has the ones that come with the suite. `launch` turns arguments
into a `plan`. A `run` starts a `cluster` in one of the `networks`. The client processes of a
`workload` send operations through `clients`, while the `nemeses` inject faults. Every invocation
and completion is recorded in a `history`, which the `checkers` compare with a model. `verdicts`
applies all checks to a whole run, and `report` presents it.

`crashes` tests how a single program saves its files, with no server and no clients.

Only huffleraft can run in simulated time, where a failure can be shrunk by `replay`. `canaries` are
runs of huffleraft with planted bugs, which the checks must catch. `kills` counts the writes that
are lost or applied twice when its nodes are killed with SIGKILL.

The public names are imported on first use, so that the suite's helper processes start quickly.
"""

from importlib import import_module
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from jepsen_lite.clients import Request
    from jepsen_lite.crashes.launch import crash_test
    from jepsen_lite.crashes.result import CrashResult
    from jepsen_lite.errors import Refused, TargetError
    from jepsen_lite.gaps import Gap, GapCode, GapEffect
    from jepsen_lite.launch import run_target
    from jepsen_lite.result import RunResult
    from jepsen_lite.target import Node, Role, Target
    from jepsen_lite.verdict import Verdict
    from jepsen_lite.workload.catalogue import Workload

__all__ = [
    "CrashResult",
    "Gap",
    "GapCode",
    "GapEffect",
    "Node",
    "Refused",
    "Request",
    "Role",
    "RunResult",
    "Target",
    "TargetError",
    "Verdict",
    "Workload",
    "crash_test",
    "run_target",
]

_HOMES = {
    "CrashResult": "crashes.result",
    "Gap": "gaps",
    "GapCode": "gaps",
    "GapEffect": "gaps",
    "Node": "target",
    "Refused": "errors",
    "Request": "clients",
    "Role": "target",
    "RunResult": "result",
    "Target": "target",
    "TargetError": "errors",
    "Verdict": "verdict",
    "Workload": "workload.catalogue",
    "crash_test": "crashes.launch",
    "run_target": "launch",
}


if not TYPE_CHECKING:  # A type checker that saw this function would accept misspelled names.

    def __getattr__(name: str) -> object:
        """Import a public name on first use."""
        if name not in _HOMES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return getattr(import_module(f"{__name__}.{_HOMES[name]}"), name)
