"""Read a lab's `lab.toml`, and build its program."""

from __future__ import annotations

import errno
import shutil
import subprocess
import sys
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from typing import Final

import msgspec

from huffleraft.lab.design import Design
from huffleraft.lab.errors import BuildFailed, NoServer
from huffleraft.system.platforms import shell_command
from huffleraft.system.text_files import parse_toml, read_text

MANIFEST: Final = "lab.toml"
PYTHON: Final = "{python}"
"""The name of a program that stands for the Python which runs the labs."""


class _Manifest(msgspec.Struct, forbid_unknown_fields=True):
    run: tuple[str, ...]
    build: tuple[str, ...] = ()
    network: str = "unordered"
    compaction: str = "requested"
    sources: tuple[str, ...] = ()
    membership: bool = False

    def __post_init__(self) -> None:
        if self.network not in {"unordered", "ordered"}:
            raise ValueError('`network` must be "unordered" or "ordered"')
        if self.compaction not in {"requested", "own"}:
            raise ValueError('`compaction` must be "requested" or "own"')


def cannot_run(program: str, error: OSError) -> NoServer:
    """Return the error for a *program* that was found, but did not start."""
    is_script = error.errno in {errno.ENOENT, errno.ENOEXEC}
    hint = "; a script needs a valid #! line, and Unix line endings" * is_script
    return NoServer(f"cannot run {program!r}: {error.strerror}{hint}")


def _package_folders(name: str) -> list[Path]:
    spec = find_spec(name) if name.isidentifier() else None
    return [Path(one) for one in spec.submodule_search_locations or ()] if spec else []


@dataclass(frozen=True)
class Folder:
    """The lab at the absolute *path*, and the commands that run and build its program."""

    path: Path
    run_command: tuple[str, ...]
    build_command: tuple[str, ...]
    design: Design
    sources: tuple[str, ...]
    membership: bool

    @classmethod
    def read(cls, path: Path) -> Folder:
        """Read the manifest in the directory *path*. Raise `NoServer` if it is not valid."""
        file = path / MANIFEST
        try:
            manifest = msgspec.convert(parse_toml(read_text(file)), _Manifest)
        except (OSError, ValueError, msgspec.ValidationError) as error:
            raise NoServer(f"cannot read {file}: {error}") from None
        if not manifest.run:
            raise NoServer(f"set `run` in {file} to the command that starts your program")
        design = Design(manifest.network == "ordered", manifest.compaction == "own")
        return cls(
            path.resolve(),
            manifest.run,
            manifest.build,
            design,
            manifest.sources,
            manifest.membership,
        )

    def build(self) -> None:
        """Run the build command, if there is one. Raise `BuildFailed` with its output."""
        if not self.build_command:
            return
        try:
            done = subprocess.run(  # the learner's own command
                self.locate(self.build_command),
                cwd=self.path,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                check=False,
            )
        except OSError as error:
            raise cannot_run(self.build_command[0], error) from None
        if done.returncode:
            raise BuildFailed(
                f"{done.stdout.decode(errors='replace').rstrip()}\n\nThe build failed: "
                f"`{shell_command(self.build_command)}` exited with code {done.returncode}."
            )

    def source_folders(self) -> list[Path]:
        """Return the folders whose lines a failure names. Raise `NoServer` if one is missing."""
        folders = [self.path]
        for name in self.sources:
            if (folder := self.path / name).is_dir():
                folders.append(folder.resolve())
            elif package := _package_folders(name):
                folders += package
            else:
                raise NoServer(
                    f"{MANIFEST} lists {name!r} in `sources`, which is neither a folder nor an "
                    "installed Python package"
                )
        return folders

    def locate(self, command: tuple[str, ...]) -> list[str]:
        """Return *command* with the full path of its program. Raise `NoServer` if there is none."""
        name, *arguments = command
        name = sys.executable if name == PYTHON else name
        is_path = Path(name).name != name
        wanted = str(self.path / name) if is_path else name
        if found := shutil.which(wanted) or shutil.which(f"{wanted}.exe"):
            return [str(Path(found).absolute()), *arguments]
        problem = "is not an executable file" if is_path else "is not installed, or not on the PATH"
        raise NoServer(f"{MANIFEST} needs {name!r}, which {problem}")
