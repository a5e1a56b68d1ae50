"""Applies patches to the source of modules while they are imported.

Unlike `patching.patched_code`, this can change any line of a module, but it cannot be undone.
"""

from __future__ import annotations

import importlib.machinery
import importlib.util
import sys
from collections.abc import Iterable, Sequence
from types import CodeType, ModuleType

from huffleraft.playground.patching import Patch, PatchRefused


def patch_imports(patches: Iterable[Patch], **names: object) -> None:
    """Install an import hook that applies *patches*, and defines *names* in the patched modules.

    Raise `PatchRefused` if one of the modules to patch is already imported. Importing a patched
    module later also raises `PatchRefused` if a patch's old text does not occur exactly once.
    """
    by_module: dict[str, list[Patch]] = {}
    for patch in patches:
        by_module.setdefault(patch.module, []).append(patch)
    for module in by_module:
        if module in sys.modules:
            msg = f"{module} is imported already; plant the bug before importing it"
            raise PatchRefused(msg)
    sys.meta_path.insert(0, _PatchingFinder(by_module, names))


class _PatchingFinder:
    """An import finder that locates modules as usual, but loads them with `_PatchingLoader`."""

    def __init__(self, patches: dict[str, list[Patch]], names: dict[str, object]) -> None:
        self._patches = patches
        self._names = names

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> importlib.machinery.ModuleSpec | None:
        """Return a module spec that loads *name* with its patches. Return None if it has none."""
        if name not in self._patches:
            return None
        spec = importlib.machinery.PathFinder.find_spec(name, path, target)
        if spec is None or spec.origin is None:
            msg = f"module {name} has no source file to be patched"
            raise PatchRefused(msg)
        loader = _PatchingLoader(name, spec.origin, self._patches[name], self._names)
        return importlib.util.spec_from_file_location(
            name,
            spec.origin,
            loader=loader,
            submodule_search_locations=spec.submodule_search_locations,
        )


class _PatchingLoader(importlib.machinery.SourceFileLoader):
    """Compiles a module from its patched source, without reading or writing the bytecode cache."""

    def __init__(
        self, name: str, path: str, patches: list[Patch], names: dict[str, object]
    ) -> None:
        super().__init__(name, path)
        self._patches = patches
        self._names = names

    def get_code(self, fullname: str) -> CodeType:  # noqa: ARG002  # importlib's signature
        source = self.get_data(self.path).decode()
        for patch in self._patches:
            source = patch.applied_to(source)
        code: CodeType = compile(source, self.path, "exec", dont_inherit=True)
        return code

    def exec_module(self, module: ModuleType) -> None:
        vars(module).update(self._names)
        super().exec_module(module)
