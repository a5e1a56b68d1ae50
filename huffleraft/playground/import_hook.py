"""Plant a bug by patching the source text of modules as they are imported.

A check that has never been seen to fail proves nothing. Each check is therefore tested on a version
of huffleraft with a bug that the check should catch. huffleraft itself has no options that enable
bugs. Instead, a patch names a module and a piece of text that occurs exactly once in that module.
An import hook replaces the text in memory. If the source has changed and the text no longer
matches, the import fails.

A run is only meaningful if the bug was really triggered. The replacement text may therefore call
`planted()`, which increments a counter and returns True. The count is printed to standard error
each time it doubles.
"""

from __future__ import annotations

import importlib.machinery
import importlib.util
import sys
from collections.abc import Callable, Iterable, Sequence
from types import CodeType, ModuleType
from typing import TextIO

from huffleraft.playground.patching import Patch, PatchRefused


class Counter:
    """Counts how often a planted bug is triggered.

    The count is printed whenever it doubles. Printing it at exit would not work, because the
    process may be killed.
    """

    def __init__(self, name: str, out: TextIO) -> None:
        """Create a counter for the planted bug *name*. The count is printed to *out*."""
        self.name = name
        self.acted = 0
        self._out = out

    def __call__(self) -> bool:
        """Add 1 to the count. Always return True, so that the call can be used in a condition."""
        self.acted += 1
        if self.acted & (self.acted - 1) == 0:
            print(f"planted bug {self.name} acted {self.acted} times", file=self._out, flush=True)
        return True


def install(name: str, patches: Iterable[Patch], out: TextIO | None = None) -> Counter:
    """Install an import hook that applies *patches*, and return the bug's `Counter`.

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
    counter = Counter(name, out or sys.stderr)
    sys.meta_path.insert(0, _PatchingFinder(by_module, counter))
    return counter


class _PatchingFinder:
    """An import finder that locates modules as usual, but loads them with `_PatchingLoader`."""

    def __init__(self, patches: dict[str, list[Patch]], planted: Callable[[], bool]) -> None:
        self._patches = patches
        self._planted = planted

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
        loader = _PatchingLoader(name, spec.origin, self._patches[name], self._planted)
        return importlib.util.spec_from_file_location(
            name,
            spec.origin,
            loader=loader,
            submodule_search_locations=spec.submodule_search_locations,
        )


class _PatchingLoader(importlib.machinery.SourceFileLoader):
    """Compiles a module from its patched source, without reading or writing the bytecode cache."""

    def __init__(
        self, name: str, path: str, patches: list[Patch], planted: Callable[[], bool]
    ) -> None:
        super().__init__(name, path)
        self._patches = patches
        self._planted = planted

    def get_code(self, fullname: str) -> CodeType:  # noqa: ARG002  # importlib's signature
        source = self.get_data(self.path).decode()
        for patch in self._patches:
            source = patch.applied_to(source)
        code: CodeType = compile(source, self.path, "exec", dont_inherit=True)
        return code

    def exec_module(self, module: ModuleType) -> None:
        module.__dict__["planted"] = self._planted
        super().exec_module(module)
