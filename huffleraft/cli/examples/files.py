"""Read the index of the examples, and copy their files."""

from __future__ import annotations

import errno
import os
import tomllib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final

from huffleraft.shipped import EXAMPLES

_GENERATED: Final = frozenset({"__pycache__", "build", "data", "runs"})


@dataclass(frozen=True)
class Example:
    """A file or a folder, with the fields that `index.toml` describes."""

    source: Path
    summary: str
    guide: str
    install: Sequence[str] = ()


def read_index() -> dict[str, Example]:
    """Return each example by the name of its source, without a suffix."""
    index = tomllib.loads((EXAMPLES / "index.toml").read_text("utf-8"))
    return {Path(name).stem: Example(EXAMPLES / name, **row) for name, row in index.items()}


def source_files(path: Path) -> Iterator[Path]:
    """Yield the files of the example *path*, without what building or running it has left.

    pyproject.toml selects the same files for the wheel.
    """
    if path.name in _GENERATED or path.name.startswith("."):
        return
    if path.is_dir():
        for child in sorted(path.iterdir()):
            yield from source_files(child)
    elif path.suffix or path.name == "Procfile":
        yield path


def copy_example(source: Path, destination: Path) -> int:
    """Write the files of *source* that *destination* lacks, and return their number.

    Raise `FileExistsError`, and write none, if a file exists with other contents.
    """
    missing = {}
    for file in source_files(source):
        copy, contents = destination / file.relative_to(source), file.read_bytes()
        if not os.path.lexists(copy):
            missing[copy] = contents
        elif not copy.is_file() or copy.read_bytes() != contents:
            why = "it exists with other contents, so nothing was copied; use another folder"
            raise FileExistsError(errno.EEXIST, why, str(copy))
    for copy, contents in missing.items():
        _create(copy, contents)
    return len(missing)


def _create(path: Path, contents: bytes) -> None:
    # The source's mode is of no use: an installer may make it read-only, or not executable.
    mode = 0o777 if contents.startswith(b"#!") else 0o666
    path.parent.mkdir(parents=True, exist_ok=True)
    file = open(path, "xb", opener=partial(os.open, mode=mode))  # noqa: SIM115  # closed below
    try:
        with file:
            file.write(contents)
    except BaseException:
        path.unlink()  # The next attempt would take half a file for the user's work.
        raise
