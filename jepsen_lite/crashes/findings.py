"""Confirm the failures that a search has found, and save a state of each."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from jepsen_lite.crashes.causes import Cause
from jepsen_lite.crashes.checker import Checker, gist_of, message_of
from jepsen_lite.crashes.places import delete
from jepsen_lite.crashes.result import CrashFailure
from jepsen_lite.crashes.sandbox import Exit
from jepsen_lite.crashes.states import rebuild
from jepsen_lite.machine.disks import copying
from jepsen_lite.machine.probe import usable_cores
from jepsen_lite.masking import mask_passwords
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.support.values import counted

CAUSES_MAX: Final = 10
"""How many causes are shown."""


class Findings:
    """The *causes* of a test's failures, whose states are saved in *folder*."""

    def __init__(self, causes: Sequence[Cause], checker: Checker, folder: Path) -> None:
        self.causes = list(causes)
        self.gaps: list[Gap] = []
        self._checker = checker
        self._folder = folder
        self._confirmed: dict[Cause, Exit] = {}

    def confirm(self) -> None:
        """Check the first examples while no other check runs. Drop those that pass this time."""
        for cause in self.causes[:CAUSES_MAX]:
            if cause in self._confirmed:
                continue
            recording, state, rejection, _ = cause.example
            disk, acknowledged, _ = rebuild(recording, state.point, state.rank)
            if (ended := self._checker.check_alone(disk.walk(), acknowledged)).status != 0:
                self._confirmed[cause] = ended
            else:
                self.causes.remove(cause)
                self.gaps.append(_unconfirmed(rejection.exit, self._checker.jobs))

    def save(self) -> tuple[CrashFailure, ...]:
        """Save and return the confirmed failures. They replace any that were saved before."""
        for folder in self._folder.glob("failure-*"):
            delete(folder)
        shown = (cause for cause in self.causes if cause in self._confirmed)
        return tuple(
            _save(cause, self._confirmed[cause], self._folder / f"failure-{number}")
            for number, cause in enumerate(shown, 1)
        )


def _unconfirmed(ended: Exit, jobs: int) -> Gap:
    """Return the gap for a check that first *ended* badly, and then passed when it ran alone."""
    if ended.status is None and jobs > 1:
        reason = (
            f"this machine, with {counted(usable_cores(), 'core')}, may be too slow for {jobs} "
            "checks at once, because one that timed out passed when it ran alone"
        )
        return Gap(GapCode.OVERLOADED, "--jobs", reason)
    reason = f"the check rejected a state ({gist_of(ended)}), and accepted it the second time"
    remedy = (
        "" if jobs > 1 else "make it depend only on its input and the files, or raise --timeout"
    )
    return Gap(GapCode.NOT_REPEATABLE, "--check", reason, remedy)


def _save(cause: Cause, ended: Exit, folder: Path) -> CrashFailure:
    recording, state, rejection, symptoms = cause.example
    disk, acknowledged, when = rebuild(recording, state.point, state.rank)
    folder.mkdir(0o700)  # A private folder around --dir may be all that protects its files.
    copying.save(disk.walk(), folder / "files")
    (folder / "acknowledged.txt").write_bytes(acknowledged)
    (folder / "check.log").write_text(mask_passwords(ended.log), "utf-8")
    others = {failed.symptoms.words: failed.rejection.exit for failed in cause.members}
    del others[symptoms.words]
    return CrashFailure(
        message=message_of(ended),
        other_messages=tuple(map(gist_of, others.values())),
        states=sum(failed.state.is_new for failed in cause.members),
        when=f"{recording.context} The power goes off {when}.".lstrip(),
        losses=rejection.losses,
        advice=cause.advice,
        folder=folder,
    )
