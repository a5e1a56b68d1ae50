"""The client processes that send operations while faults are injected.

As in Jepsen, a process is a logical client with one operation in flight at a time. All processes
share one event loop and one clock. Events are recorded in the order in which the harness saw them,
so the checks do not depend on timestamps.

Suggested reading order: `generators` (choose operations), `recorder` (writes the history),
`processes`, `catalogue` (the workloads for any target), `choice` (finds one of them), `on_target`
(runs it).
"""

from jepsen_lite.support.former_names import former_names
from jepsen_lite.workload.backlog import Backlog
from jepsen_lite.workload.generators import HOT_KEYS, ONCE, Generator, Mixer, Reader, is_once
from jepsen_lite.workload.processes import ClientProcesses, PlacedProcess, Process, RateLimit
from jepsen_lite.workload.recorder import Recorder

__all__ = [
    "HOT_KEYS",
    "ONCE",
    "Backlog",
    "ClientProcesses",
    "Generator",
    "Mixer",
    "PlacedProcess",
    "Process",
    "RateLimit",
    "Reader",
    "Recorder",
    "final_reads",
    "final_watches",
    "is_once",
    "place_processes",
    "process_count",
]

_MOVED = "jepsen_lite.targets.huffleraft.workload"

__getattr__ = former_names(
    __name__,
    {
        "Crowd": "ClientProcesses",
        "Diet": "Generator",
        "Pace": "RateLimit",
        "Seat": "PlacedProcess",
        "crowd_size": f"{_MOVED}.places:crowd_size",
        "final_reads": f"{_MOVED}.final:final_reads",
        "final_watches": f"{_MOVED}.final:final_watches",
        "place_processes": f"{_MOVED}.places:place_processes",
        "process_count": f"{_MOVED}.places:process_count",
        "seats_for": f"{_MOVED}.places:seats_for",
    },
)
