"""The search `schedules`: each seed runs one of the Hypothesis state machines of the core."""

from hypothesis import HealthCheck, Phase, seed, settings
from hypothesis.stateful import run_state_machine_as_test

from tests.verification.properties.any_bad_luck import AnyBadLuck, AnyBadLuckOfBatches
from tests.verification.properties.any_membership import AnyMembership
from tests.verification.properties.any_reads import AnyReads
from tests.verification.properties.any_reigns import AnyCheckedReigns, reign_settings
from tests.verification.properties.any_schedule import AnySchedule, AnyScheduleOfBatches
from tests.verification.properties.any_size import AnySize
from tests.verification.properties.any_snapshots import AnySnapshots
from tests.verification.properties.any_transfers import AnyTransfers

MACHINES = {
    "plain": AnySchedule,
    "bad luck": AnyBadLuck,
    "reads": AnyReads,
    "members": AnyMembership,
    "snapshots": AnySnapshots,
    "transfers": AnyTransfers,
    "batches": AnyScheduleOfBatches,
    "bad luck in batches": AnyBadLuckOfBatches,
    "any size": AnySize,
    "reigns": AnyCheckedReigns,
}
_SETTINGS = settings(
    max_examples=40,
    stateful_step_count=40,
    deadline=None,
    database=None,
    phases=[Phase.generate],
    report_multiple_bugs=False,
    suppress_health_check=list(HealthCheck),
)


def run_machine(name: str, number: int) -> int:
    """Run the state machine *name* with the seed *number*, and return the number of steps."""
    base, made = MACHINES[name], []

    class Machine(base):
        def __init__(self) -> None:
            super().__init__()
            made.append(self)

    chosen = reign_settings(_SETTINGS) if base is AnyCheckedReigns else _SETTINGS
    run_state_machine_as_test(seed(number)(Machine), settings=chosen)
    return sum(len(one.cluster.effects) for one in made if one.cluster)
