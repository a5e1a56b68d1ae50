"""Make the main recording: the initial files, the setup, and one run without faults."""

from __future__ import annotations

import os
import textwrap
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Final

from jepsen_lite.crashes.checker import gist_of, message_of
from jepsen_lite.crashes.holds import EARLY_REPLIES
from jepsen_lite.crashes.links import copy_linked
from jepsen_lite.crashes.options import Action
from jepsen_lite.crashes.recorder import DETOURS, LINGER_SECONDS, Recorder, Take, casts_doubt
from jepsen_lite.crashes.recorders import choose, record_with
from jepsen_lite.crashes.recording import CHANGES, Event, Recording, SavedRecording, StillDisk
from jepsen_lite.crashes.sandbox import Exit
from jepsen_lite.machine.disks import copying
from jepsen_lite.machine.disks.model import Disk
from jepsen_lite.machine.disks.unseen import is_written_outside
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.plan import CrashModel, InvalidPlan

_COPIED: Final = "a symlink leads there, so the commands got a copy in place of that link"


def record_run(
    run: Action,
    setup: Action | None,
    directory: Path,
    seconds: float,
    recorder: str = "auto",
    *,
    is_confined: bool = False,
) -> SavedRecording:
    """Return the recording. Raise InvalidPlan if *setup* or *run* fails.

    If it *is_confined*, each command starts without a link that leads out of *directory*.
    """
    record = record_with(recorder)
    disk = StillDisk(CrashModel.EXT4, now=0)
    owner = (os.geteuid(), os.getegid()) if os.geteuid() else None
    before: list[Event] = []
    copied: list[Path] = []
    with _loading(disk, directory, before) as loader:
        copying.load_into(loader, directory, owner)
    takes: dict[str, Take] = {}
    began: dict[str, int] = {}
    for name, action in {"setup": setup, "run": run}.items():
        if action is not None:
            if is_confined:
                with _loading(disk, directory, before) as loader:
                    copied += copy_linked(loader, directory, owner)
            began[name] = time.time_ns() - 10**7  # The times of files lag by up to a tick.
            attempt = partial(record, action, disk, directory, seconds, acknowledges=name == "run")
            take = _take_run(attempt) if name == "run" else attempt(watches_edge=False)
            takes[name] = take
            if take.exit.status != 0:
                reasons = "".join(f"; it {what}" for what in take.unmodelled)
                reasons += "".join(f"; {gap.reason}" for gap in _detours(take))
                reasons += "".join(f"; {gap.reason}" for gap in _setup_gaps(takes) if name == "run")
                raise refusal(f"the {name} fails without a crash{reasons}", take.exit)
            disk = Recording(disk, take.events).final_disk()
            before += take.events if name == "setup" else []
    gaps = [*_gaps_of(takes), *(Gap(GapCode.METHOD_LIMIT, str(one), _COPIED) for one in copied)]
    for entry in disk.walk():
        link = directory / os.fsdecode(entry.path)
        target = link.parent / os.fsdecode(entry.target)
        if entry.target and is_written_outside(directory, target, began["run"]):
            reason = f"the run wrote through the symlink {link.name}, outside the directory"
            remedy = "keep all data in the directory under test"
            gaps.append(Gap(GapCode.DATA_ELSEWHERE, "--run", reason, remedy))
    return SavedRecording(
        4, bytes(directory), before, takes["run"].events, gaps, recorder=choose(recorder)
    )


@contextmanager
def _loading(disk: StillDisk, directory: Path, events: list[Event]) -> Iterator[Disk]:
    """Add the block's changes of *disk* to *events*, and make them durable."""
    loader = Recorder(disk)
    loader.advance(time.time_ns())
    try:
        yield loader.as_disk()
    except OSError as error:
        raise InvalidPlan(f"cannot copy the files in {directory}: {error}") from None
    events += loader.events
    disk.write_back()
    disk.reset_counts()


def _take_run(attempt: Callable[..., Take]) -> Take:
    """Record the run with slow syncs. If it fails, find out whether those are to blame."""
    slow = attempt(slow_syncs=True)
    if not slow.exit.status or slow.unmodelled or any(map(casts_doubt, slow.gaps)):
        return slow
    if (fast := attempt(watches_edge=False)).exit.status != 0:
        return slow
    reason = f"the run failed with slow syncs ({gist_of(slow.exit)}), and was repeated without"
    remedy = "raise the program's own timeouts, and make it repeat a call that fails with EINTR"
    gap = Gap(GapCode.PARTLY_CHECKED, EARLY_REPLIES, reason, remedy)
    return fast._replace(gaps=(*fast.gaps, gap))


def _detours(take: Take) -> list[Gap]:
    return [gap for gap in take.gaps if gap.code in DETOURS]


def _setup_gaps(takes: Mapping[str, Take]) -> Iterator[Gap]:
    """The setup never crashes, so a blind spot matters only if it has left other files."""
    if (setup := takes.get("setup")) and setup.has_missed_changes:
        reason = f"the setup {setup.unmodelled[0]}"
        yield Gap(GapCode.UNMODELLED, "--setup", reason, "make the program avoid that")


def _gaps_of(takes: Mapping[str, Take]) -> Iterator[Gap]:
    yield from _setup_gaps(takes)
    run = takes["run"]
    for what in run.unmodelled:
        yield Gap(GapCode.UNMODELLED, "--run", f"the run {what}", "make the program avoid that")
    if not run.unmodelled and not any(event.name in CHANGES for event in run.events):
        yield Gap(
            GapCode.DATA_ELSEWHERE,
            "--run",
            "the run wrote nothing in the directory under test",
            "use relative paths, or name the program's directory with --dir",
        )
    yield from run.gaps
    for name, take in takes.items():
        if take.left_processes:
            yield Gap(
                GapCode.PARTLY_CHECKED if take is run else GapCode.METHOD_LIMIT,
                "work in the background",
                f"the {name} left processes behind, which were killed after {LINGER_SECONDS:g} s",
                "stop them, or wait for them, at the end of the command",
            )


def refusal(problem: str, ended: Exit, hint: str = "") -> InvalidPlan:
    """Return the error for a program that has failed for reasons of its own."""
    if ended.status is None:
        hint = "If it needs more time, raise --timeout."
    elif not hint and any(
        words in ended.log for words in ("not found", "No such file", "find module")
    ):
        hint = 'It starts in the directory under test, so name your own files as "$OLDPWD/NAME".'
    return InvalidPlan(f"{problem}:\n{textwrap.indent(message_of(ended), '  ')}\n{hint}".rstrip())
