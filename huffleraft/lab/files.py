"""Write the files of a new lab, and load a learner's server."""

from __future__ import annotations

import sys
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path
from typing import Final

from huffleraft.lab.errors import NoServer
from huffleraft.lab.interface import ServerClass
from huffleraft.lab.programs.folder import MANIFEST, Folder
from huffleraft.lab.programs.program import Program
from huffleraft.shipped import example_hint

TEMPLATE: Final = Path(__file__).with_name("template")

SERVER_FILES: Final = {
    "python": "raft.py",
    "go": "raft.go",
    "rust": "src/raft.rs",
    "javascript": "raft.js",
    "other": MANIFEST,
}
"""The file that the learner fills in, for each language."""


def write_lab(directory: Path, language: str = "python") -> None:
    """Write the files of a lab. Raise `FileExistsError`, and write none, if one of them exists."""
    root = TEMPLATE / language
    files = {directory / "target.py": TEMPLATE / "target.py.txt"}
    for source in sorted(root.rglob("*")):
        if source.is_file() and source.suffix != ".pyc":
            # The suffix keeps our own tools from treating a template as a part of this project.
            files[directory / str(source.relative_to(root)).removesuffix(".txt")] = source
    if (ignored := directory / ".gitignore").exists():
        files.pop(ignored, None)
    for path in files:
        if path.exists() or path.is_symlink():
            raise FileExistsError(0, "it exists already, and may hold your work", str(path))
    for path, source in files.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(source.read_bytes())


def load_server(path: Path, *, is_attached: bool = False) -> ServerClass:
    """Return the server in *path*, which is a lab's folder or a Python file. Raise `NoServer`.

    A program is neither built nor started. See `Process` for *is_attached*.
    """
    if not path.is_dir():
        return _import_server(path)
    if (path / MANIFEST).exists():
        return Program(Folder.read(path), is_attached=is_attached)
    if (path / "raft.py").exists():
        return _import_server(path / "raft.py")
    raise NoServer(f"{str(path)!r} has no raft.py or {MANIFEST}; `huffleraft lab new` writes them")


def _import_server(path: Path) -> ServerClass:
    spec = spec_from_file_location(path.stem, path)
    if spec is None or spec.loader is None or not path.is_file():
        hint = "" if path.exists() else example_hint(path)
        raise NoServer(f"{str(path)!r} is not a Python file or a lab's folder{hint}")
    sys.path.insert(0, str(path.resolve().parent))
    module = sys.modules[spec.name] = module_from_spec(spec)
    spec.loader.exec_module(module)
    server: ServerClass | None = getattr(module, "Server", None)
    if server is None:
        raise NoServer(f"{str(path)!r} has no class Server")
    return server
