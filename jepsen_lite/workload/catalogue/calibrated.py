"""The base of a workload that finds out in its setup what the system offers, as that of `app`."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence

from jepsen_lite.outcome.gaps import Gap
from jepsen_lite.workload.catalogue.base import Ask, Workload
from jepsen_lite.workload.clients.request import Request


class Calibrated(Workload):
    """It may have too many kinds of write for a sweep to wait for each, so it sends them on demand.

    `setup` sets `writes`, `learned_options` and `gaps`.
    """

    def __init__(self, offered: Collection[str] = ()) -> None:
        super().__init__(offered)
        self.writes: Sequence[str] = ()
        """The names of the kinds of write, in the order in which to test them."""
        self.learned_options: Mapping[str, object] = {}
        """Further `options` for the model's checker."""
        self.gaps: Sequence[Gap] = ()
        """What the workload has to leave out."""
        self.is_swept: Callable[[], bool] = lambda: False
        """Whether a violation would now be blamed on a trial, so that the load must not race."""

    def has_sent_enough(self) -> bool:
        """Return whether each kind of request has had its turns. Otherwise, the run goes on."""
        raise NotImplementedError

    async def stage(self, write: str, ask: Ask) -> Request | None:
        """Send what one of the `writes` needs, and return its request, or None after a failure."""
        raise NotImplementedError
