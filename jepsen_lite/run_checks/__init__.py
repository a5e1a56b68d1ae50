"""The checks that are applied to a chaos run. The run's verdict is the worst of their verdicts.

    results = check_run(run_folder)

False is worse than unknown, and unknown is worse than true. The verdict is unknown if the run
proves nothing. That happens if the load was too low, if too few faults had an effect, or if the
nodes bypassed the fault-injecting proxy.

The checks use only the files in the run folder, so a run can be checked again later.
"""

from jepsen_lite.outcome.verdict import Check
from jepsen_lite.run_checks.checks import check_run
from jepsen_lite.run_checks.results import Results
from jepsen_lite.support.former_names import former_names

__all__ = ["Check", "Demands", "Ending", "Results", "RunData", "check_run"]

_MOVED = "jepsen_lite.targets.huffleraft.run_checks"

__getattr__ = former_names(
    __name__,
    {
        "Demands": f"{_MOVED}.demands:Demands",
        "Ending": f"{_MOVED}.run_data:Ending",
        "Evidence": f"{_MOVED}.run_data:RunData",
        "RunData": f"{_MOVED}.run_data:RunData",
        "judge": "check_run",
    },
)
