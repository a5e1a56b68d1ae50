"""huffleraft as a target.

Its default workload is its own, `mixed`, which has faults that know about Raft (see `run`). With a
workload from the catalogue, its nodes are commands, and its client uses the library that
applications use. The checks of its nodes apply in both cases.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from importlib.util import find_spec
from typing import Any

from huffleraft import __version__
from huffleraft.client import Client, OperationFailed, Patience
from jepsen_lite.nemeses.built_in import BUILT_IN
from jepsen_lite.nemeses.messages.record import EVERY_MESSAGE
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import InvalidPlan, RunPlan
from jepsen_lite.run.planned import PlannedRun
from jepsen_lite.run.target_run import target_run
from jepsen_lite.support.environment import without
from jepsen_lite.support.installing import install_command
from jepsen_lite.target import MajorityTarget, Node
from jepsen_lite.targets.huffleraft.clients.catalogue import CatalogueClient
from jepsen_lite.targets.huffleraft.cluster.config import NODES_MAX, ClusterConfig, founding
from jepsen_lite.targets.huffleraft.features import DoubleVote, NodeWatch
from jepsen_lite.targets.huffleraft.mixed import SIMULATED_RATE, WORKLOAD, Mixed, gaps_of_plant
from jepsen_lite.targets.huffleraft.nemeses.choice import DEFAULT, needing_mixed
from jepsen_lite.targets.huffleraft.nemeses.playing import RaftReplay
from jepsen_lite.targets.huffleraft.planted_bugs.catalogue import PLANTED_BUGS
from jepsen_lite.targets.huffleraft.run import RaftSystem, mixed_run


class Huffleraft(MajorityTarget):
    """A huffleraft cluster. The options are the flags of `jepsen-lite run` with the same names."""

    nodes = 5
    workload = WORKLOAD
    crash_model = "strict"
    start_seconds = 120.0
    fault_seconds = 2.0

    def __init__(
        self,
        plant: str | None = None,
        machine: str | None = None,
        *,
        trace: bool = False,
        tls: bool = False,
    ) -> None:
        if plant is not None and plant not in PLANTED_BUGS:
            known = "".join(f"\n  {bug.name}: {bug.wrong}" for bug in PLANTED_BUGS.values())
            raise InvalidPlan(f"{plant!a} is not a planted bug; choose from these:{known}")
        if tls and find_spec("cryptography") is None:
            raise InvalidPlan(
                f"--tls needs the cryptography package: {install_command('cryptography')}"
            )
        if machine is not None:
            _check_class(machine)
        self._plant, self._machine, self._trace, self._tls = plant, machine, trace, tls

    def version(self) -> str:
        """Return the version of huffleraft."""
        return __version__

    def commands(self, me: Node, nodes: Sequence[Node]) -> list[list[str]]:
        """Return the command `huffleraft serve`, with short timeouts."""
        config = ClusterConfig(plant=self._plant)
        members = founding({node.name: _address(node) for node in nodes})
        listen = f"{me.host}:{me.listen['client']}"
        return [list(config.command(me.name, _address(me), me.dir, members, listen))]

    def environment(self, me: Node) -> dict[str, str | None]:  # noqa: ARG002
        """Remove the variables that would change the node's settings."""
        return without("HUFFLERAFT_")

    async def client(self, node: Node) -> CatalogueClient:
        """Return a client that starts every operation at *node*."""
        return CatalogueClient(_address(node), self.operation_seconds)

    async def leader(self, nodes: Sequence[Node]) -> str | None:
        """Return the node that claims to be the leader of the highest term."""
        statuses = zip(nodes, await asyncio.gather(*map(_status, nodes)), strict=True)
        claims = [(one["term"], node.name) for node, one in statuses if one.get("role") == "leader"]
        return max(claims)[1] if claims else None

    def own_run(self, plan: RunPlan) -> PlannedRun:
        """Return the run for *plan*.

        If *plan* names no workload, and has faults or a network that only a workload of the
        catalogue can use, the workload is `register`.
        """
        if plan.nodes > NODES_MAX:
            raise InvalidPlan(f"huffleraft can be tested with at most {NODES_MAX} nodes")
        flags = {
            "--simulated": plan.simulated,
            "--trace": self._trace,
            "--tls": self._tls,
            "--machine": self._machine,
        }
        needs = [flag for flag, value in flags.items() if value]
        faults = needing_mixed(plan.faults)
        plan = replace(plan, gaps=(*plan.gaps, *gaps_of_plant(self._plant)))
        if plan.workload != WORKLOAD:
            # Like any target without `add_member`, this one reports `members` as not tested.
            needs += [f"--faults {name}" for name in faults if name not in BUILT_IN.names()]
            if needs:
                raise InvalidPlan(
                    f"{needs[0]} cannot be combined with --workload {plan.workload}; "
                    f"it needs the workload {WORKLOAD}"
                )
            return self._catalogue_run(plan)
        is_default = set(plan.faults) - {"power-loss"} == {*DEFAULT} and plan.network == "proxy"
        try:
            return mixed_run(RaftSystem(self._mixed(plan)))
        except InvalidPlan as error:
            if not (is_default or needs or faults or "workload" in plan.given):
                with suppress(InvalidPlan):  # If both refuse, the error of `mixed` counts.
                    return self._register_run(plan, str(error))
            raise

    def _catalogue_run(self, plan: RunPlan) -> PlannedRun:
        """Return the run that any target would have, with the checks of huffleraft's nodes."""
        run = target_run(self, plan)
        watch = NodeWatch(ClusterConfig(size=plan.nodes, plant=self._plant), plan)
        run.features = (*run.features, watch, DoubleVote(run.system, watch.stopped_cluster))
        return run

    def _register_run(self, plan: RunPlan, refusal: str) -> PlannedRun:
        """Return a run of `register`, whose lack of transactions, watches and leases is a gap."""
        reason = f"the workload is register, because {WORKLOAD} refused the command ({refusal})"
        remedy = "pass --workload register if you do not need them"
        gap = Gap(GapCode.PARTLY_CHECKED, f"the operations of {WORKLOAD}", reason, remedy)
        return self._catalogue_run(replace(plan, workload="register", gaps=(*plan.gaps, gap)))

    def _mixed(self, plan: RunPlan) -> Mixed:
        """Add the options to *plan*. Raise `InvalidPlan` for what `mixed` cannot use."""
        if plan.network != "proxy":
            raise InvalidPlan(f"the workload {WORKLOAD} cannot use --network {plan.network}")
        if EVERY_MESSAGE in plan.faults:
            raise InvalidPlan(f"the fault {EVERY_MESSAGE} needs a workload such as register")
        if plan.consistency is not None:
            raise InvalidPlan(f"the workload {WORKLOAD} has no isolation level to choose")
        if plan.simulated and (self._tls or self._trace):
            raise InvalidPlan("--simulated cannot be combined with --tls or --trace")
        if plan.simulated and self._plant and PLANTED_BUGS[self._plant].needs_power_loss:
            raise InvalidPlan(f"--plant {self._plant} needs a power loss, which is not simulated")
        if "rate" in plan.given and not plan.simulated:
            raise InvalidPlan("--rate requires --simulated: a real run adapts its rate to the host")
        if plan.simulated and "rate" not in plan.given:
            plan = replace(plan, rate=SIMULATED_RATE)
        mixed = Mixed(
            plan,
            ClusterConfig(
                plant=self._plant, trace=self._trace, tls=self._tls, replicated_class=self._machine
            ),
            faults=RaftReplay(plan.replay, plan.nodes).needs if plan.replay else plan.faults,
            power_loss=plan.faults == DEFAULT and not ("faults" in plan.given or plan.simulated),
            crash_model=plan.crash_model or self.crash_model,
        )
        if plan.simulated and mixed.config.rate < plan.rate:
            raise InvalidPlan(f"the rate of {WORKLOAD} must be at most {mixed.config.rate:g}")
        try:
            choice = mixed.fault_choice()
        except ValueError as error:
            raise InvalidPlan(str(error)) from None
        if plan.crash_model is not None and mixed.config.crash_model is None and not plan.thorough:
            reason = choice.why_left_out("power-loss-all")
            raise InvalidPlan(
                f"--crash-model has no effect: power loss is left out, because {reason}"
            )
        return mixed


def _address(node: Node) -> str:
    return f"{node.host}:{node.public['client']}"


async def _status(node: Node) -> dict[str, Any]:
    async with Client(_address(node), patience=Patience(total=0.5, retries=False)) as client:
        try:
            return await client.status()
        except OperationFailed:
            return {}


def _check_class(name: str) -> None:
    """Raise `InvalidPlan` unless the class *name* can be tested.

    It must be possible to replicate the class and to generate arguments for its methods.
    """
    if find_spec("hypothesis") is None:
        raise InvalidPlan(f"--machine needs Hypothesis: {install_command('hypothesis')}")
    from unittest.mock import patch  # noqa: PLC0415

    from hypothesis.errors import HypothesisException  # noqa: PLC0415

    from huffleraft.errors import ConfigurationInvalid  # noqa: PLC0415
    from huffleraft.node.classes.definition import Definition  # noqa: PLC0415
    from huffleraft.node.classes.loading import class_named  # noqa: PLC0415
    from huffleraft.raftstore.context_manager import Opening  # noqa: PLC0415
    from jepsen_lite.targets.huffleraft.workload.class_callers import drawn_calls  # noqa: PLC0415

    def refuse(_: object) -> None:
        raise ConfigurationInvalid(
            f"the module of {name} starts a node when it is imported, and every process of the "
            'run imports it; move that code under `if __name__ == "__main__":`'
        )

    try:
        with patch.multiple(Opening, __enter__=refuse, __aenter__=refuse):
            kind = class_named(name)
        Definition(kind).require_decodable()
        drawn_calls(kind, 0)
    except ConfigurationInvalid as error:
        raise InvalidPlan(str(error)) from None
    except HypothesisException as error:
        why = " ".join(str(error).split())
        raise InvalidPlan(f"cannot generate arguments for a method of {name}: {why}") from None
