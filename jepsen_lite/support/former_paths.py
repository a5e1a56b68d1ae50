"""Let programs import and run a module under the path that it had before it was moved."""

import sys
from collections.abc import Mapping
from importlib import import_module
from importlib.machinery import ModuleSpec, SourceFileLoader
from importlib.util import find_spec, spec_from_file_location
from types import ModuleType
from typing import Final

FORMER_PATHS: Final[Mapping[str, str]] = {
    "campaign.plans": "targets.huffleraft.campaign_plans",
    "canaries": "targets.huffleraft.canaries",
    "cli.exits": "support.exits",
    "clients": "workload.clients",
    "clocks": "machine.clocks",
    "cluster": "machine.cluster",
    "disks": "machine.disks",
    "doctor": "run.doctor",
    "former_names": "support.former_names",
    "kills": "targets.huffleraft.kills",
    "launch": "run.launch",
    "models": "history.models",
    "namespaces": "machine.namespaces",
    "networks": "machine.networks",
    "proxy": "machine.proxy",
    "replay": "targets.huffleraft.shrink",
    "result": "run.result",
    "schedules": "nemeses.schedules",
    "shared_keys": "targets.huffleraft.shared_keys",
    "targets.huffleraft.verdicts": "targets.huffleraft.run_checks",
    "thorough": "run.thorough",
    "verdict": "outcome.verdict",
    "verdicts": "run_checks",
}
"""Maps each former path within `jepsen_lite` to the current one. A package includes its modules."""


def public_path(module: str) -> str:
    """Return the path under which the public API offers *module*. A move does not change it."""
    for former, current in FORMER_PATHS.items():
        if module == f"jepsen_lite.{current}":
            return f"jepsen_lite.{former}"
    return module


def keep_former_paths(package: str, paths: Mapping[str, str]) -> None:
    """Make each key of *paths* another name for its value. Both are relative to *package*."""
    full_paths = {f"{package}.{old}": f"{package}.{new}" for old, new in paths.items()}
    # If Python's own finder came first, it would load a moved package's modules a second time.
    sys.meta_path.insert(0, _Finder(full_paths))


class _Finder:
    """Finds a module by the longest former path that its name starts with."""

    def __init__(self, paths: Mapping[str, str]) -> None:
        self._paths = paths

    def find_spec(self, name: str, _path: object, _target: object = None) -> ModuleSpec | None:
        former = name
        while former and former not in self._paths:
            former = former.rpartition(".")[0]
        if not former:
            return None
        current = self._paths[former] + name.removeprefix(former)
        spec = find_spec(current)
        if spec is None or spec.origin is None:
            return None
        loader = _Loader(name, spec.origin, current)
        return spec_from_file_location(name, spec.origin, loader=loader)


class _Loader(SourceFileLoader):
    """Gives an importer the module *current* itself. `python -m` runs the file at *path*."""

    def __init__(self, name: str, path: str, current: str) -> None:
        super().__init__(name, path)
        self._current = current

    def exec_module(self, module: ModuleType) -> None:
        current = import_module(self._current)
        # Another thread that imports the same name may already hold the empty *module*.
        vars(module)["__getattr__"] = lambda name: getattr(current, name)
        sys.modules[self.name] = current
