"""Watch the rounds of final reads to see whether late replicas are catching up."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping
from pathlib import Path

from jepsen_lite.checkers.registry import check_history, load_history, resolve_model
from jepsen_lite.checkers.stalls import is_advancing
from jepsen_lite.history import MalformedHistory
from jepsen_lite.model_table import Checker
from jepsen_lite.outcome.verdict import CannotCheck, Check, Verdict
from jepsen_lite.run_checks.convergence import has_only_late_jobs, is_certain_violation
from jepsen_lite.run_checks.record import CatchUp


class LagWatch:
    """Decides whether to read again. *check* checks the history so far against *model*."""

    def __init__(self, model: Checker, check: Callable[[], Awaitable[Check]]) -> None:
        self._model, self._check = model, check
        self._latest: tuple[frozenset[int], Check] | None = None
        self._seen: set[int] = set()
        self._missing: list[int] = []
        self._progress: list[float] = []
        self._waited = 0.0

    @classmethod
    def of_file(cls, path: Path, model: str, options: Mapping[str, object]) -> LagWatch:
        """Return a watch on the history that a run is writing to *path*."""

        def check() -> Check:
            try:
                return check_history(load_history(path, model), model, **options)
            except (CannotCheck, MalformedHistory, MemoryError) as error:
                return Check(model, Verdict.UNKNOWN, str(error))  # The final check reports it.

        return cls(resolve_model(model, options), lambda: asyncio.to_thread(check))

    async def is_behind(self, waited: float, results: frozenset[int]) -> bool:
        """Note a round of final reads, and return whether another one could change the verdict.

        It came *waited* seconds after the first. *results* has a hash of each result with its node.
        """
        # An unknown verdict may only have needed another round with the same results.
        before = self._latest
        if before is None or before[0] != results or before[1].valid is Verdict.UNKNOWN:
            before = self._latest = results, await self._check()
        check = before[1]
        if self._missing and self._has_advanced(results, check.missing):
            self._progress.append(round(waited, 3))
        self._seen |= results
        self._missing.append(check.missing)
        self._waited = round(waited, 3)
        lacks_writes = bool(check.findings or check.missing)
        return lacks_writes and not is_certain_violation(check, self._model)

    @property
    def lacks_only_late_jobs(self) -> bool:
        """Whether the queue may still hold all the jobs that the latest round found unfinished."""
        return self._latest is not None and has_only_late_jobs(self._latest[1])

    def _has_advanced(self, results: frozenset[int], missing: int) -> bool:
        """Return whether some node is in a new state, and not because it has lost more.

        A node that alternates between old states has not advanced. One that lost its copy and is
        fetching it again has, although less was missing before. Balances do not show how many
        writes they lack, so without a count of what is *missing*, every new state is progress.
        """
        is_less = missing < max(self._missing) and missing not in self._missing
        return not results <= self._seen and (is_less or not missing)

    def summary(self, not_working: Iterable[str] = (), earlier_seconds: float = 0) -> CatchUp:
        """Return what the rounds so far have shown."""
        return CatchUp(
            waited_seconds=self._waited,
            missing=tuple(self._missing),
            progress_seconds=tuple(self._progress),
            is_shrinking=is_advancing(self._progress, self._waited),
            not_working=tuple(not_working),
            earlier_seconds=round(earlier_seconds, 3),
        )
