"""Read an application's folder, and copy it."""

from __future__ import annotations

import io
import json
import os
import re
import shutil
from collections.abc import Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from dotenv import dotenv_values
from honcho.environ import parse_procfile

from jepsen_lite.plan import InvalidPlan
from jepsen_lite.support.folders import run_folders

_INSTALLED: Final = (".git", "node_modules")
_PROSE: Final = (".md", ".rst")
_SOURCE_BYTES_MAX: Final = 1 << 20

_SERVICES: Final = {
    "db": ("DATABASE_URL", "postgres", re.compile(rb"DATABASE_URL|PGHOST", re.IGNORECASE)),
    "redis": ("REDIS_URL", "redis", re.compile(rb"REDIS_URL", re.IGNORECASE)),
}
"""For each role, its variable, the start of its URLs, and how a file asks for it."""


class Folder:
    """The application in *path*. Raise `InvalidPlan` if that cannot be read.

    A *command* takes the place of the Procfile's `web`.
    """

    def __init__(self, path: Path, command: str | None) -> None:
        self.path = path.resolve()
        if not self.path.is_dir():
            raise InvalidPlan(f"{path} is not a folder")
        self.processes: dict[str, str] = dict(parse_procfile(self._read("Procfile")).processes)
        """The shell command of each process that runs for as long as the application does."""
        if command:
            self.processes["web"] = command
        if "web" not in self.processes:
            raise InvalidPlan(
                f"{self.path} has no Procfile with a line such as "
                "`web: uvicorn main:app --port $PORT`; write one, or give --command"
            )
        self.release = self.processes.pop("release", None)
        self.variables = self._read_variables(".env")
        """The variables that `.env` sets."""
        self.installed: list[Path] = []
        """The directories of installed packages, which are shown instead of copied."""
        self._own = list(self._walk(self.path))

    def _read(self, name: str) -> str:
        try:
            data = (self.path / name).read_bytes() if (self.path / name).is_file() else b""
            return data.decode(json.detect_encoding(data))
        except (OSError, UnicodeDecodeError) as error:
            why = error.strerror if isinstance(error, OSError) else "save it as UTF-8"
            raise InvalidPlan(f"{self.path / name} cannot be read: {why}") from None

    def _read_variables(self, name: str) -> dict[str, str]:
        values = dotenv_values(stream=io.StringIO(self._read(name)))
        return {variable: value for variable, value in values.items() if value is not None}

    def secrets(self) -> Iterator[str]:
        """Yield the values of `.env`, and of files such as `.env.local` anywhere in the folder."""
        for path in self._own:
            if path.name == ".env" or path.name.startswith(".env."):
                with suppress(InvalidPlan):  # It may be encrypted.
                    yield from self._read_variables(str(path)).values()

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

    def services(self, variables: Mapping[str, str]) -> list[str]:
        """Return the roles of the services that the application needs, given its *variables*.

        A variable that is set decides. Otherwise, the application needs a service that it mentions.
        """
        sources = [*map(os.fsencode, self.processes.values()), *self._sources()]
        return [
            role
            for role, (name, scheme, mention) in _SERVICES.items()
            if (
                variables[name].startswith(scheme)
                if name in variables
                else any(map(mention.search, sources))
            )
        ]

    def _sources(self) -> Iterator[bytes]:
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


def _is_installed(path: Path) -> bool:
    return path.name in _INSTALLED or os.access(path / "pyvenv.cfg", os.F_OK)
