"""Imports the core of the last commit as a second package, beside the one that is being tested."""

from __future__ import annotations

import io
import subprocess
import sys
import tarfile
from functools import cache
from importlib import import_module
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from pathlib import Path
from types import ModuleType

from huffleraft import core
from tests.verification.properties.reigns.conclusion import INCOMPARABLE, UNCHANGED, WITHOUT_GIT

CURRENT, COMMITTED = core.__name__, "committed_core"


@cache
def committed_core() -> ModuleType | str:
    """Return the core of the last commit, or the count that says why there is none to compare."""
    sources = _committed_sources()
    if CURRENT not in sources:
        return WITHOUT_GIT
    try:
        if all(_is_compiled_from(module, sources.get(module.__name__)) for module in _rules()):
            return UNCHANGED
        sys.meta_path.append(_Importer(sources))
        return import_module(COMMITTED)
    except Exception:  # noqa: BLE001 - the commit may hold anything
        return INCOMPARABLE


def _committed_sources() -> dict[str, str]:
    """Return the source of each module of the core in the last commit, if git knows one."""
    try:
        archive = subprocess.check_output(
            ["git", "archive", "HEAD", "."], cwd=core.__path__[0], stderr=subprocess.DEVNULL
        )
    except (OSError, subprocess.CalledProcessError):
        return {}
    sources = {}
    with tarfile.open(fileobj=io.BytesIO(archive)) as files:
        for file in files:
            if file.name.endswith(".py"):
                name = ".".join([CURRENT, *Path(file.name).with_suffix("").parts])
                sources[name.removesuffix(".__init__")] = files.extractfile(file).read().decode()
    return sources


def _rules() -> list[ModuleType]:
    """Return the modules of the core, without the invariants, which take no part in a step."""
    return [
        module
        for name, module in sorted(sys.modules.items())
        if f"{name}.".startswith(f"{CURRENT}.") and not name.startswith(f"{CURRENT}.invariants")
    ]


def _is_compiled_from(module: ModuleType, source: str | None) -> bool:
    """Ask the loader, and not the file, so that a planted bug counts as a change."""
    code = module.__spec__.loader.get_code(module.__name__)
    return source is not None and code == compile(source, "", "exec", dont_inherit=True)


class _Importer(MetaPathFinder, Loader):
    """Imports *sources* under the name `COMMITTED`."""

    def __init__(self, sources: dict[str, str]) -> None:
        self.sources = {
            name.replace(CURRENT, COMMITTED): source.replace(CURRENT, COMMITTED)
            for name, source in sources.items()
        }

    def find_spec(self, name: str, *_: object) -> ModuleSpec | None:
        return ModuleSpec(name, self, is_package=True) if name in self.sources else None

    def exec_module(self, module: ModuleType) -> None:
        name = module.__name__
        exec(compile(self.sources[name], name, "exec", dont_inherit=True), vars(module))
