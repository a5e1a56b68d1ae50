"""Write the `run.toml` of a run of `mixed` without performing it."""

from jepsen_lite.targets.huffleraft.plan import from_stored
from jepsen_lite.targets.huffleraft.run import RaftSystem, mixed_run


def write_plan(plan, folder, config=None, host=None, schedule=None):
    system = RaftSystem(from_stored(plan))
    system.config, system.host = config or plan.config, host
    mixed_run(system, schedule).save_settings(folder)
