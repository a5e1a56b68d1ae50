"""Read an application's folder, and copy it."""

from __future__ import annotations

import io
import json
import os
import re
import shutil
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from dotenv.parser import parse_stream

from jepsen_lite.plan import InvalidPlan
from jepsen_lite.support.folders import run_folders

_INSTALLED: Final = (".git", "node_modules")
_PROSE: Final = (".md", ".rst")
_SOURCE_BYTES_MAX: Final = 1 << 20

_PROCESS: Final = re.compile(r"([\w-]+)\s*:\s*(.+)", re.ASCII)
_REFERENCE: Final = re.compile(r"\$\{([^}:]*)(?::-([^}]*))?\}")


class Folder:
    """The application in *path*. Raise `InvalidPlan` if that cannot be read.

    A *command* takes the place of the Procfile's `web`. The processes in *without* are left out.
    """

    def __init__(self, path: Path, command: str | None, without: Collection[str] = ()) -> None:
        self.path = path.resolve()
        if not self.path.is_dir():
            raise InvalidPlan(f"{path} is not a folder")
        self.processes = self._read_procfile()
        """The shell command of each process that runs for as long as the application does."""
        if command:
            self.processes["web"] = command
        if "web" not in self.processes:
            raise InvalidPlan(
                f"{self.path} has no Procfile with a line such as "
                "`web: uvicorn main:app --port $PORT`; write one, or give --command"
            )
        others = [name for name in self.processes if name != "web"]
        for name in dict.fromkeys(without):
            if name not in others:
                known = f"choose from {', '.join(others)}" if others else "it has only web"
                raise InvalidPlan(f"--without cannot leave out {name!a} of the Procfile; {known}")
            del self.processes[name]
        self.release = self.processes.pop("release", None)
        self._settings = self._read_settings(".env", is_strict=True)
        self.installed: list[Path] = []
        """The directories of installed packages, which are shown instead of copied."""
        self._own = list(self._walk(self.path))

    def _read_procfile(self) -> dict[str, str]:
        processes: dict[str, str] = {}
        for number, line in enumerate(
            map(str.strip, read_text(self.path / "Procfile").split("\n")), 1
        ):
            if (found := _PROCESS.fullmatch(line)) and found[1] not in processes:
                processes[found[1]] = found[2]
            elif line and not line.startswith("#"):
                raise InvalidPlan(
                    f"{self.path / 'Procfile'}, line {number}: expected NAME: COMMAND on one line, "
                    "where NAME is a word that no other line has"
                )
        return processes

    def _read_settings(self, name: str, *, is_strict: bool) -> list[tuple[str, str]]:
        """Return the names and values of a file such as `.env`, as they are written."""
        bindings = list(parse_stream(io.StringIO(read_text(self.path / name))))
        for text, line in (one.original for one in bindings if one.error and is_strict):
            blanks_before = text.removesuffix(text.lstrip())
            number = line + blanks_before.count("\n")
            raise InvalidPlan(
                f"{self.path / name}, line {number}: expected NAME=VALUE, with each quote closed"
            )
        return [(one.key, one.value) for one in bindings if one.key and one.value is not None]

    def variables(self, own: Mapping[str, str]) -> dict[str, str]:
        """Return the variables of `.env` and *own*, which also win where `.env` refers to them."""
        return dict(_expand(self._settings, own)) | dict(own)

    def secrets(self) -> Iterator[str]:
        """Yield the values of `.env`, and of files such as `.env.local` anywhere in the folder."""
        for path in self._own:
            if path.name == ".env" or path.name.startswith(".env."):
                with suppress(InvalidPlan):  # It may be encrypted.
                    settings = self._read_settings(str(path), is_strict=False)
                    yield from (value for _, value in _expand(settings, {}))

    def _walk(self, directory: Path) -> Iterator[Path]:
        for path in sorted(directory.iterdir()):
            if path.is_symlink() or path.is_file():
                yield path
            elif not (path.is_dir() and os.access(path, os.R_OK | os.X_OK)) or run_folders(path):
                continue  # It is a socket, another user's, or the home of our own runs.
            elif _is_installed(path):
                self.installed.append(path)
            else:
                yield path
                yield from self._walk(path)

    def sources(self) -> Iterator[bytes]:
        """Yield the commands, and the contents of the files that may be code or settings."""
        yield from map(os.fsencode, self.processes.values())
        for path in self._own:
            is_readable = path.is_file() and os.access(path, os.R_OK)
            if (
                is_readable
                and path.suffix not in _PROSE
                and path.stat().st_size < _SOURCE_BYTES_MAX
            ):
                yield path.read_bytes()

    def programs(self) -> list[Path]:
        """Return the directories with the programs of the application's own packages."""
        top = filter(_is_installed, sorted(self.path.iterdir()))
        return [one for path in top for one in (path / "bin", path / ".bin") if one.is_dir()]

    def copy(self, destination: Path, *, links_packages: bool) -> None:
        """Copy the folder. Its `.env` is left empty, so that it cannot override our variables."""
        destination.mkdir()
        for path in self._own:
            new = destination / path.relative_to(self.path)
            if path == self.path / ".env":
                new.touch()
            elif path.is_dir() and not path.is_symlink():
                new.mkdir()
            elif path.is_symlink() or os.access(path, os.R_OK):
                shutil.copy2(path, new, follow_symlinks=False)
        for path in self.installed if links_packages else ():
            (destination / path.relative_to(self.path)).symlink_to(path)


def read_text(path: Path) -> str:
    """Return the text of a user's file, or "" if there is none. Raise `InvalidPlan`."""
    try:
        data = path.read_bytes() if path.is_file() else b""
        return re.sub("\r\n?", "\n", data.decode(json.detect_encoding(data)))
    except (OSError, UnicodeDecodeError) as error:
        why = error.strerror if isinstance(error, OSError) else "save it as UTF-8"
        raise InvalidPlan(f"{path} cannot be read: {why}") from None


def _expand(settings: list[tuple[str, str]], own: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """Replace each `${NAME}` and `${NAME:-DEFAULT}` in *settings*, as python-dotenv does."""
    known = {**os.environ, **own}
    for name, written in settings:
        value = _REFERENCE.sub(lambda found: known.get(found[1], found[2] or ""), written)
        known[name] = own.get(name, value)
        yield name, value


def _is_installed(path: Path) -> bool:
    return path.name in _INSTALLED or os.access(path / "pyvenv.cfg", os.F_OK)
