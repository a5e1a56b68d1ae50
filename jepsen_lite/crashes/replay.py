"""Adapt a recording to the user and the directory with which it is replayed."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Final

import msgspec

from jepsen_lite.crashes.places import is_default
from jepsen_lite.crashes.recording import CREATIONS, PRINT, Event, SavedRecording
from jepsen_lite.machine.disks.model import ROOT
from jepsen_lite.outcome.gaps import Gap, GapCode

_OWNER_ARGUMENT: Final = dict.fromkeys(CREATIONS, 3) | {"create_unnamed": 1}
"""The position of the user among the arguments of a call. The group follows it."""

_REMEDY: Final = "create the recorded directory, and replay without --dir"
MOVED: Final = Gap(
    GapCode.PARTLY_CHECKED,
    "the recorded path",
    "the files or the output contain the path of their directory, but the check ran in another",
    _REMEDY,
)
MOVED_AND_FAILED: Final = Gap(GapCode.UNDECIDED, MOVED.subject, MOVED.reason, _REMEDY)


def recorded_path(saved: SavedRecording) -> Path:
    """Return the directory in which *saved* was recorded."""
    return Path(os.fsdecode(saved.directory))


def adapt(saved: SavedRecording, directory: Path) -> SavedRecording:
    """Return *saved* as if this user had recorded it in *directory*, or with the gap `MOVED`."""
    old, new = saved.directory, bytes(directory)
    owners = _new_owners(saved)

    def adapted(event: Event) -> Event:
        args, options = list(event.args), dict(event.options)
        if event.name == "symlink" and (args[2] + b"/").startswith(old + b"/"):
            args[2] = new + args[2].removeprefix(old)
        first = _OWNER_ARGUMENT.get(event.name, len(args))
        for index, (name, theirs, ours) in enumerate(owners, first):
            if args[index : index + 1] == [theirs]:
                args[index] = ours
            elif options.get(name) == theirs:
                options[name] = ours
        return event._replace(args=tuple(args), options=options)

    is_moved = recorded_path(saved).resolve() != directory and _contains(saved, old)
    return msgspec.structs.replace(
        saved,
        setup=list(map(adapted, saved.setup)),
        run=list(map(adapted, saved.run)),
        gaps=saved.gaps + [MOVED] * is_moved,
    )


def _new_owners(saved: SavedRecording) -> list[tuple[str, int, int]]:
    """Return the IDs of the recording's user, each with its name and with our own.

    Only root needs them, because the files of any other user become that user's anyway.
    """
    if is_default(recorded_path(saved)):  # The user has created it, and so was its first owner.
        for name, args, options, *_ in saved.setup:
            if name == "set_attributes" and args[0] == ROOT:
                ours = {"uid": os.geteuid(), "gid": os.getegid()}
                return [(key, options[key], ours[key]) for key in ours if key in options]
    return []


def _contains(saved: SavedRecording, text: bytes) -> bool:
    """Return whether *text* was printed or written, even in several consecutive pieces."""
    tails: dict[int | None, bytes] = {}
    for name, args, *_ in saved.setup + saved.run:
        if name in {PRINT, "write"}:
            inode, data = (None, args[0]) if name == PRINT else (args[0], args[2])
            if text in (joined := tails.get(inode, b"") + data):
                return True
            tails[inode] = joined[-len(text) :]
    return False
