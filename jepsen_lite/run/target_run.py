"""Assemble the run of any `Target` from its components."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from jepsen_lite.plan import RunPlan
from jepsen_lite.run.features.between_faults import BetweenFaults
from jepsen_lite.run.features.blind_spots import BlindSpots
from jepsen_lite.run.features.bypasses import Bypasses
from jepsen_lite.run.features.clocks import OwnClocks
from jepsen_lite.run.features.data_watch import DataWatch
from jepsen_lite.run.features.descriptors import Descriptors
from jepsen_lite.run.features.disks import Disks, crash_model_of
from jepsen_lite.run.features.early_stop import EarlyStop, seconds_after_crash
from jepsen_lite.run.features.elections import Elections
from jepsen_lite.run.features.forecast import Forecast
from jepsen_lite.run.features.sweeping import Sweeping
from jepsen_lite.run.planned import PlannedRun
from jepsen_lite.run.recovery.component import Recovery
from jepsen_lite.run.target_faults import TargetFaults
from jepsen_lite.run.target_load import TargetLoad
from jepsen_lite.run.target_system import TargetSystem
from jepsen_lite.target import Target
from jepsen_lite.user_code.spelling import misspelled_members
from jepsen_lite.workload.catalogue import Workload


def target_run(
    target: Target,
    plan: RunPlan,
    system_type: Callable[[Target, RunPlan], TargetSystem] = TargetSystem,
) -> PlannedRun:
    """Return the usual run of *target*. Raise `InvalidPlan` if *plan* does not suit it."""
    system = system_type(target, plan)
    load = TargetLoad(system)

    def again(other: RunPlan) -> PlannedRun:
        return target_run(target, replace(other, workload_class=load.kind), system_type)

    run = with_features(system, load, TargetFaults(system, load), again)
    run.warnings += misspelled_members(load.kind, Workload)
    return run


def with_features(
    system: TargetSystem,
    load: TargetLoad,
    faults: TargetFaults,
    again: Callable[[RunPlan], PlannedRun],
) -> PlannedRun:
    """Return a run with the features that *faults* need. *again* plans one on a new cluster."""
    plan, target = system.plan, system.target
    system.crash_model = crash_model_of(plan, target, faults.kinds)
    sweep = Sweeping(system, load, faults) if faults.sweeps or plan.has_short_sweep else None
    is_checked = sweep.is_active if sweep else lambda: False
    features = (
        Disks(system),
        BlindSpots(faults),
        DataWatch(system, load, faults.kinds) if system.crash_model else None,
        OwnClocks(system, again) if faults.jumps_clocks else None,
        EarlyStop(plan, system, seconds_after_crash(plan, target), is_checked),
        sweep,
        None if faults.sweeps or faults.replay else BetweenFaults(system, load),
        Elections(system, load),
        Descriptors(),
        Forecast(target.fault_seconds, faults.replay),
        Bypasses(sweeps=faults.sweeps),
        Recovery(system, load, faults, again, None if faults.replay else sweep),
    )
    gaps = [*plan.gaps, *faults.left_out]
    return PlannedRun(plan, system, load, faults, tuple(filter(None, features)), gaps)
