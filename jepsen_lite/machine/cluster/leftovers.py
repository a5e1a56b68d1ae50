"""Kill the processes that a killed test harness left behind. Other processes are not affected."""

from __future__ import annotations

import contextlib
import os
import signal
import threading
import time
from collections.abc import Iterable, Iterator
from dataclasses import replace
from functools import cache
from itertools import chain
from pathlib import Path
from typing import Final

from jepsen_lite.machine.cluster.family import (
    HAS_TAGS,
    POLL_SECONDS,
    TAG_FILE,
    find_processes,
    new_tag,
    read_tag,
    set_tag,
    signal_processes,
    tag_of,
    tags_in_use,
    write_tag,
)
from jepsen_lite.machine.cluster.process_events import PROCESSES_FILE, Phase, ProcessEvent
from jepsen_lite.machine.cluster.process_state import birth_of, is_gone, signal_group
from jepsen_lite.machine.cluster.short_paths import reclaim_disks, restore_abandoned, restore_run
from jepsen_lite.support.folders import CLOCK_TRIAL, CONFIRMATION, CONTROL
from jepsen_lite.support.jsonl import Lines, read_lines

HARNESS_FILE: Final = "harness.jsonl"
"""The file that records the harness and proxy processes, in the format of `processes.jsonl`."""

HARNESS: Final = "harness"

EXIT_SECONDS: Final = 10.0
"""How long `clean` waits for the processes that it has killed."""

_tagging_lock = threading.Lock()
_earlier_tags: list[int] = []


@contextlib.contextmanager
def recorded(run_folder: Path, name: str, pid: int) -> Iterator[None]:
    """Record in `harness.jsonl` that process *pid* has started. Record its end after the block."""
    lines = Lines(run_folder / HARNESS_FILE)
    event = ProcessEvent(time_ns=0, name=name, event=Phase.STARTED, pid=pid, birth=birth_of(pid))
    lines.append(event)
    try:
        yield
    finally:
        lines.append(replace(event, event=Phase.ENDED))
        lines.close()


@contextlib.contextmanager
def tagging_children(run_folder: Path) -> Iterator[None]:
    """Tag the processes that the harness starts during the block, such as those of `prepare`.

    A tag applies to all threads, and therefore to all runs in this process. That is why `clean`
    kills the processes with this tag only after the harness's process has exited.
    """
    if (tag := _own_tag(os.getpid())) is None:
        yield
        return
    write_tag(run_folder / TAG_FILE, tag)
    with _tagging_lock:
        _earlier_tags.append(set_tag(tag))
    try:
        yield
    finally:
        with _tagging_lock:
            set_tag(_earlier_tags.pop())  # the last block to finish restores the original limit


def left_behind(run_folder: Path) -> tuple[ProcessEvent, ...]:
    """Return a run's processes that are still alive. The harness itself is not included.

    A process that a node has started is returned under the name of that node. Raise `ValueError` if
    the run's process records are malformed.
    """
    found = {event.pid: event for event in _running(run_folder) if event.name != HARNESS}
    names = _tags(run_folder)
    known = {pid: event.birth for pid, event in found.items() if event.birth is not None}
    for one in find_processes(names, known) if names or known else ():
        if one.pid not in found:
            parent = found.get(one.parent)
            name = parent.name if parent else names.get(tag_of(one.pid) or 0, "unknown")
            found[one.pid] = ProcessEvent(
                time_ns=0, name=name, event=Phase.STARTED, pid=one.pid, birth=one.birth
            )
    return tuple(found.values())


def is_harness_alive(run_folder: Path) -> bool:
    """Return whether the run's harness is alive.

    Raise `ValueError` if the run's process records are malformed.
    """
    return any(event.name == HARNESS for event in _running(run_folder))


def clean(run_folder: Path) -> tuple[ProcessEvent, ...]:
    """Kill every leftover process, wait for them to exit, and return those processes.

    SIGKILL also terminates a paused node, so there is no need to resume it first. Raise
    `ValueError` if the run's process records are malformed.
    """
    _wait_for_disks(run_folder)
    killed: dict[int, ProcessEvent] = {}
    deadline = time.monotonic() + EXIT_SECONDS

    def remaining() -> tuple[ProcessEvent, ...]:
        # A dying process without a tag cannot be found again once its parent has exited.
        return (*left_behind(run_folder), *filter(_is_alive, killed.values()))

    # Look again after each round, because a process may have forked just before it was killed.
    while (found := remaining()) and time.monotonic() < deadline:
        for event in found:
            killed.setdefault(event.pid, event)
            if not HAS_TAGS:
                signal_group(event.pid, signal.SIGKILL)
        if not signal_processes([event.pid for event in found], signal.SIGKILL):
            break
        time.sleep(POLL_SECONDS)
    reclaim_disks(run_folder)
    restore_run(run_folder)
    return tuple(killed.values())


def clean_all(run_folders: Iterable[Path]) -> dict[Path, tuple[ProcessEvent, ...]]:
    """Call `clean` on each run whose harness is dead. Map each folder to its killed processes.

    A folder with unreadable records is skipped, because its processes cannot be identified safely.
    Also remove the temporary directories of killed runs whose nodes have exited.
    """
    ended = {}
    in_use = tags_in_use()
    inner = CLOCK_TRIAL, CONFIRMATION, CONTROL, f"{CONFIRMATION}/{CONTROL}"
    for folder in (one for run in run_folders for one in (run, *chain(*map(run.glob, inner)))):
        with contextlib.suppress(ValueError, OSError):
            if _is_abandoned(folder, in_use) and (found := clean(folder)):
                ended[folder] = found
            reclaim_disks(folder)
            restore_run(folder)
    restore_abandoned(lambda folder: not left_behind(folder))
    return ended


def _wait_for_disks(run_folder: Path) -> None:
    """Give the disk process of a killed harness time to put the nodes' files back."""
    if not is_harness_alive(run_folder):
        deadline = time.monotonic() + EXIT_SECONDS
        while not reclaim_disks(run_folder) and time.monotonic() < deadline:
            time.sleep(POLL_SECONDS)


def _is_abandoned(run_folder: Path, in_use: set[int]) -> bool:
    """Return whether the run has living processes but no harness.

    A harness records itself before it starts any process. The harness is therefore checked last, so
    that a run that is just starting does not count as abandoned.
    """
    has_processes = any(_running(run_folder)) or not in_use.isdisjoint(_tags(run_folder))
    return has_processes and not is_harness_alive(run_folder)


@cache
def _own_tag(_pid: int) -> int | None:
    """Return the tag of the harness's children. A forked harness gets a new tag."""
    return new_tag()


def _tags(run_folder: Path) -> dict[int, str]:
    """Map each tag of the run to the name of the processes that have it."""
    files = (*run_folder.glob(f"nodes/*/{TAG_FILE}"), *run_folder.glob(f"*/{TAG_FILE}"))
    names = {path: path.parent.name for path in files}
    records = read_lines(run_folder / HARNESS_FILE, ProcessEvent)
    if not any(event.name == HARNESS and _is_alive(event) for event in records):
        names[run_folder / TAG_FILE] = "prepare"
    return {tag: name for path, name in names.items() if (tag := read_tag(path)) is not None}


def _running(run_folder: Path) -> Iterator[ProcessEvent]:
    """Yield the recorded processes that are still alive.

    PIDs are reused, so a process is yielded only if its start time, as reported by the kernel,
    matches the recorded start time. A process whose start time is unknown is skipped. Raise
    `ValueError` if the records are malformed.
    """
    started: dict[int, ProcessEvent] = {}
    for name in (PROCESSES_FILE, HARNESS_FILE):
        for event in read_lines(run_folder / name, ProcessEvent):
            if event.event is Phase.STARTED:
                started[event.pid] = event
            elif event.event is Phase.ENDED:
                started.pop(event.pid, None)
    yield from filter(_is_alive, started.values())


def _is_alive(event: ProcessEvent) -> bool:
    is_ours = event.birth is not None and event.birth == birth_of(event.pid)
    return is_ours and not is_gone(event.pid)
