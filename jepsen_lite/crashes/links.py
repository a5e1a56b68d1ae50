"""Keep the symlinks in the directory under test from changing the user's files outside it.

Among the initial files, such a link is replaced by a copy of what it leads to. One that the run
creates, or that an older recording has, is part of the states. It stays, and its target is made
read-only for the check.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Final

from jepsen_lite.machine.disks import copying
from jepsen_lite.machine.disks.model import ROOT, Disk, SnapshotEntry
from jepsen_lite.machine.disks.mounts import Mounts, make_read_only
from jepsen_lite.plan import InvalidPlan

_HOPS_MAX: Final = 40
"""Linux follows this many links in one path."""

_OWN_STREAM: Final = re.compile(r"/dev/std(in|out|err)|(/dev|/proc/self)/fd/\d+")


class _Links:
    """The symlinks among *entries*, as the commands see them in *directory*."""

    def __init__(self, directory: Path, entries: Iterable[SnapshotEntry]) -> None:
        self._directory = directory
        self.targets: Mapping[Path, str] = {
            directory / os.fsdecode(one.path): os.fsdecode(one.target)
            for one in entries
            if one.target
        }

    def end_of(self, link: Path) -> Path | None:
        """Return where *link* finally leads, or None for a loop or the caller's own stream."""
        place, names, hops = link.parent, [link.name], 0
        while names:
            name = names.pop()
            path = place.parent if name == ".." else place / name
            if (target := self._target(path)) is None:
                place = path
            elif (hops := hops + 1) > _HOPS_MAX or _OWN_STREAM.fullmatch(target):
                return None
            else:
                names += reversed(Path(target).parts)
        return place

    def exposed_by(self, link: Path) -> Path | None:
        """Return the place outside that a write through *link* could change or create."""
        end = self.end_of(link)
        if end is None or end.is_relative_to(self._directory):
            return None
        if not os.path.exists(end):  # noqa: PTH110  # Path.exists raises without permission
            return end if os.access(f"{end.parent}/.", os.W_OK) else None
        return None if end.is_char_device() or end.is_fifo() or end.is_socket() else end

    def require_plain(self, link: Path, end: Path) -> None:
        """Raise InvalidPlan unless *end* is a file or a folder beside the directory under test."""
        if self._directory.is_relative_to(end):
            raise _refusal(link, end, "which contains the directory under test")
        if not (end.is_file() or end.is_dir()):
            raise _refusal(link, end, "which is not an existing file or folder")

    def _target(self, path: Path) -> str | None:
        if path.is_relative_to(self._directory):
            return self.targets.get(path)
        return str(path.readlink()) if os.path.islink(path) else None  # noqa: PTH114  # as above


def copy_linked(disk: Disk, directory: Path, owner: tuple[int, int] | None) -> list[Path]:
    """Replace each link that leads out of *disk* with a copy, and return the places copied.

    Raise InvalidPlan or OSError if that is not possible.
    """
    links = _Links(directory, disk.walk())
    copies: dict[Path, Path] = {}
    pending = [(link, link) for link in links.targets]  # in the copy, and in reality
    pending.sort(key=lambda pair: _points_inside(directory, pair[0], links.targets[pair[0]]))
    for link, original in pending:
        end = links.exposed_by(original)
        if end is None and link == original:
            continue
        parent, name = ROOT, os.fsencode(link.name)
        for part in link.parent.relative_to(directory).parts:
            parent = disk.lookup(parent, os.fsencode(part)).inode
        if end is None:  # It has moved with a copied folder, so a relative target is wrong now.
            if same := links.end_of(original):
                disk.unlink(parent, name)
                disk.symlink(parent, name, bytes(same), *owner or ())
            continue
        disk.unlink(parent, name)
        if copied := next((one for one in copies if end.is_relative_to(one)), None):
            target = os.path.relpath(copies[copied] / end.relative_to(copied), link.parent)
            disk.symlink(parent, name, os.fsencode(target), *owner or ())
            continue
        links.require_plain(original, end)
        copying.load_as(disk, parent, name, end, owner)
        copies[end] = link
        pending += [(link / inner.relative_to(end), inner) for inner in _links_below(end)]
    return list(copies)


def protect_linked(
    mounts: Mounts | None, directory: Path, entries: Iterable[SnapshotEntry]
) -> None:
    """From within a sandbox, make read-only what *entries* lead to, or raise InvalidPlan."""
    links = _Links(directory, entries)
    pending = list(links.targets)
    for link in pending:
        end = links.exposed_by(link)
        if end is None or (end.exists() and os.statvfs(end).f_flag & os.ST_RDONLY):
            continue
        links.require_plain(link, end)
        if mounts is None or not make_read_only(end):
            raise _refusal(link, end, "which this machine cannot make read-only")
        pending += _links_below(end)


def _points_inside(directory: Path, link: Path, target: str) -> bool:
    """Tell the earlier links of a chain from its last one, which is the one to replace."""
    return Path(os.path.normpath(link.parent / target)).is_relative_to(directory)


def _links_below(folder: Path) -> Iterator[Path]:
    for parent, folders, files in os.walk(folder):
        paths = (Path(parent, name) for name in sorted(folders + files))
        yield from filter(os.path.islink, paths)


def _refusal(link: Path, end: Path, why: str) -> InvalidPlan:
    return InvalidPlan(
        f"the symlink {link} leads to {end}, {why}, so the test could change your real files; "
        "remove the link, or let it point to a place inside --dir"
    )
