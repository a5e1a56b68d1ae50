"""A campaign of simulated runs of huffleraft."""

from __future__ import annotations

import msgspec

from jepsen_lite.campaign.archive import unpack
from jepsen_lite.campaign.coordinator import BaseCampaign
from jepsen_lite.campaign.results import HARNESS, FinishedRun, totals
from jepsen_lite.campaign.worker import Request, Response
from jepsen_lite.support.folders import set_aside
from jepsen_lite.targets.huffleraft.plan import Plan


class Campaign(BaseCampaign[Plan]):
    """A series of simulated runs. `BaseCampaign` describes the arguments.

    The field `replicated_class` must be the same in every plan. For each check that fails, the
    folder of the lowest seed is kept.
    """

    def _prepare(self, plan: Plan) -> str | None:
        if any(run.real is not None for run in self.runs):
            raise ValueError("it holds runs of real processes; choose another folder")
        self._failed_runs = [run for run in self.runs if run.failed]
        return plan.replicated_class

    def _describe(self, plan: Plan, request: Request) -> Request:
        return msgspec.structs.replace(request, plan=plan, known_failures=self._known(plan.seed))

    def _record(self, run: FinishedRun, response: Response | None) -> None:
        if response is not None and run.kinds - self._known(run.seed):
            try:
                set_aside(self.kept_folder(run.seed))
                unpack(response.files, self.kept_folder(run.seed))
            except (OSError, ValueError) as error:
                message = f"cannot keep the folder from {response.host}: {error}"
                run = msgspec.structs.replace(run, failed=run.failed | {HARNESS: message})
        self._append(run)
        if run.failed:
            self._failed_runs.append(run)

    def _totals(self) -> str:
        return totals(self.runs)

    def _known(self, seed: int) -> frozenset[str]:
        return frozenset(kind for run in self._failed_runs if run.seed < seed for kind in run.kinds)
