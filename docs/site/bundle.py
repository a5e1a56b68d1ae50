"""Writes the playground as static files, for a site that has no server behind it.

The stories are recorded, so the page shows them without Python. Everything else runs in Pyodide.
"""

from __future__ import annotations

import json
import shutil
from pathlib import Path
from typing import Any, Final
from zipfile import ZIP_DEFLATED, ZipFile

from docs.site.paths import ROOT
from huffleraft.playground import bugs, code_view
from huffleraft.playground.api import handle
from huffleraft.playground.run import Run

PYODIDE_FILES: Final = (
    "pyodide.mjs",
    "pyodide.asm.mjs",
    "pyodide.asm.wasm",
    "pyodide-lock.json",
    "python_stdlib.zip",
)
"""The files of the npm package `pyodide` that the worker loads."""

_PACKAGE: Final = ROOT / "huffleraft"
_SOURCES: Final = (
    "__init__.py",
    "version.py",
    "core/**/*.py",
    "notation/*.py",
    "scripts/**/*.py",
    "playground/**/*.py",
    "playground/stories/**/*.txt",
    "playground/stories/book.json",
)


def write(folder: Path, pyodide: Path, *, book: str | None = None) -> None:
    """Write the playground to *folder*.

    *pyodide* is the directory of the npm package, and *book* is the URL for the link to the book.
    """
    shutil.copytree(_PACKAGE / "playground" / "static", folder, dirs_exist_ok=True)
    (folder / "pyodide").mkdir(exist_ok=True)
    for name in PYODIDE_FILES:
        shutil.copyfile(pyodide / name, folder / "pyodide" / name)
    with ZipFile(folder / "huffleraft.zip", "w", ZIP_DEFLATED) as archive:
        for path in sorted(path for pattern in _SOURCES for path in _PACKAGE.glob(pattern)):
            archive.write(path, path.relative_to(_PACKAGE.parent))
    _save(folder / "config.json", {"book": book, "recorded": _record(folder / "recorded")})


def _record(folder: Path) -> list[str]:
    """Record each story with its bug and without, and return the names of the recordings."""
    folder.mkdir(exist_ok=True)
    catalog = _call(op="catalog")
    _save(folder / "catalog.json", catalog)
    names = []
    for story in catalog["stories"]:
        for bug in dict.fromkeys([story["bug"], None]):
            name = f"{story['id']}.{bug or 'none'}"
            run = _call(op="run", script=story["script"], story=story["id"], bug=bug)
            _save(folder / f"{name}.run.json", run)
            _save(folder / f"{name}.code.json", _code(story["script"], bug, len(run["frames"])))
            names.append(name)
    return names


def _code(script: list[str], bug: str | None, count: int) -> dict[str, Any]:
    """Return the functions that ran in each frame. A frame refers to them by their position."""
    positions: dict[str, int] = {}
    frames = []
    run = Run(bug)
    # A request for each frame would repeat the frames since the last cached one.
    playing = (None for line in script for _ in run.play(line))
    for _ in range(count):
        with bugs.switched_on(bug):
            next(playing)
        functions = code_view.functions(run)
        frames.append([positions.setdefault(json.dumps(one), len(positions)) for one in functions])
    return {"functions": [json.loads(one) for one in positions], "frames": frames}


def _call(**request: Any) -> Any:
    return json.loads(handle(json.dumps(request)))


def _save(path: Path, value: object) -> None:
    path.write_text(json.dumps(value, separators=(",", ":")), encoding="utf-8")
