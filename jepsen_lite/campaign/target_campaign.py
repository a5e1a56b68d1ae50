"""A campaign of real processes, for any target."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import msgspec

from jepsen_lite.campaign.archive import unpack
from jepsen_lite.campaign.coordinator import BaseCampaign, CampaignStopped
from jepsen_lite.campaign.results import FinishedRun, Outcome
from jepsen_lite.campaign.target_plans import TargetPlan
from jepsen_lite.campaign.target_summary import target_totals
from jepsen_lite.campaign.worker import Request, Response
from jepsen_lite.support.folders import set_aside

ERRORS_IN_A_ROW_MAX: Final = 10
"""The campaign stops after this many runs in a row have had no verdict."""


class TargetBroken(CampaignStopped):
    """The runs reach no verdict. The message and the `exit_code` are those of *run*."""

    def __init__(self, run: FinishedRun, folder: Path) -> None:
        kept = f"\nthe run's files are in {folder}" if folder.is_dir() else ""
        [error] = run.problems.values()
        super().__init__(f"{error}{kept}\nrepeat: {run.command}")
        self.exit_code = None if run.real is None else run.real.exit_code


class TargetCampaign(BaseCampaign[TargetPlan]):
    """A series of runs of one target. `BaseCampaign` describes the arguments.

    The plans may differ only in their seeds. The folder of every failed run is kept, because a seed
    does not repeat a real run. For each other kind of problem, that of the first run is kept.

    If a run has no verdict before any other has had one, no more runs start until those in progress
    have finished. If none of them has a verdict either, the target probably has a mistake:
    `run_for` raises `TargetBroken`, and they are not recorded.
    """

    def _prepare(self, plan: TargetPlan) -> None:
        """Refuse to resume another test, because the counts would describe neither."""
        for run in self.runs:
            if run.real is None or not self._make_plan(run.seed).continues(run.command):
                raise ValueError(f"it holds runs with other options, such as: {run.command}")
            if run.real.files != plan.files:
                changed = min(name for name, _ in run.real.files.items() ^ plan.files.items())
                raise ValueError(f"{changed} has changed since its earlier runs")
        self._kinds = {kind for run in self.runs for kind in run.kinds}
        self._has_verdict = False
        self._errors: list[FinishedRun] = []  # since the last verdict

    def _describe(self, plan: TargetPlan, request: Request) -> Request:
        return msgspec.structs.replace(
            request,
            target_plan=plan,
            known_failures=frozenset(self._kinds),
            destination=str(self.kept_folder(plan.seed).absolute()),
        )

    def _record(self, run: FinishedRun, response: Response | None) -> None:
        self._keep(run, response)
        if run.outcome is Outcome.NO_VERDICT:
            self._errors.append(run)
            if self._has_verdict:
                self._append(run)
            return
        for one in (run,) if self._has_verdict else (*self._errors, run):
            self._append(one)
        self._has_verdict = True
        self._errors.clear()

    def _keep(self, run: FinishedRun, response: Response | None) -> None:
        folder = self.kept_folder(run.seed)
        try:
            set_aside(folder)  # An earlier attempt, which was not recorded, may have left it.
            if response is not None and (run.failed or run.kinds - self._kinds):
                unpack(response.files, folder)
        except (OSError, ValueError) as error:
            self._append(run)
            raise CampaignStopped(f"cannot keep the folder {folder}: {error}") from None
        self._kinds |= run.kinds

    def _totals(self) -> str:
        return target_totals(self.runs)

    def _may_start(self) -> bool:
        return super()._may_start() and not self._seems_broken()

    def _on_idle(self) -> None:
        if self._seems_broken():
            raise TargetBroken(self._errors[0], self.kept_folder(self._errors[0].seed))

    def _seems_broken(self) -> bool:
        return len(self._errors) >= (ERRORS_IN_A_ROW_MAX if self._has_verdict else 1)
