"""Writes the API reference: a page for each module that has an `__all__`."""

from __future__ import annotations

from collections.abc import Iterator
from importlib import import_module
from pathlib import Path

import griffe

from docs.site.paths import SiteError
from jepsen_lite.support.former_paths import public_path

_PACKAGES = ("huffleraft", "jepsen_lite")


def write(root: Path, folder: Path) -> dict[str, dict[str, str]]:
    """Write the pages under *folder*. Return each module's public names, with their URLs."""
    loader = griffe.GriffeLoader(search_paths=[root], allow_inspection=False)
    packages = [loader.load(name) for name in _PACKAGES]
    modules = [one for package in packages for one in _public_modules(package)]
    modules.sort(key=lambda module: public_path(module.path))
    # A name that several modules export is described on the page of the innermost one.
    homes = {
        _definition(module, name).path: public_path(module.path)
        for module in sorted(modules, key=lambda module: public_path(module.path).count("."))
        for name in _names(module)
    }
    (folder / "api").mkdir()
    urls: dict[str, dict[str, str]] = {}
    for module in modules:
        public = public_path(module.path)
        names = urls[public] = {}
        blocks = [f"# {public}", module.docstring.value if module.docstring else ""]
        for name in _names(module):
            path = _definition(module, name).path
            names[name] = f"api/{homes[path]}.html#{path}"
            if homes[path] == public:
                blocks.append(f"::: {path}\n    options: {{heading: {name}, toc_label: {name}}}")
            else:
                link = f"[`{homes[path]}.{name}`]({homes[path]}.md#{path})"
                blocks.append(f"## `{name}`\n\nSee {link}.")
        (folder / "api" / f"{public}.md").write_text("\n\n".join(blocks), encoding="utf-8")
    (folder / "api" / "index.md").write_text(_index(modules), encoding="utf-8")
    return urls


def _public_modules(module: griffe.Object | griffe.Alias) -> Iterator[griffe.Module]:
    if isinstance(module, griffe.Module):
        if module.exports:
            yield module
        for _, member in sorted(module.members.items()):
            yield from _public_modules(member)


def _names(module: griffe.Module) -> list[str]:
    return sorted(map(str, module.exports or ()), key=str.lower)


def _definition(module: griffe.Module, name: str) -> griffe.Object:
    if name not in module.members:
        return _moved_definition(module, name)
    found = module.members[name]
    found = found.final_target if isinstance(found, griffe.Alias) else found
    # The function `step` is hidden by the module `step` that defines it.
    if isinstance(found, griffe.Module) and name in found.members:
        return _definition(found, name)
    return found


def _moved_definition(module: griffe.Module, name: str) -> griffe.Object:
    """Return the definition of a name that *module* gets through `former_names`."""
    look_up = vars(import_module(module.path)).get("__getattr__")
    home, _, current = getattr(look_up, "names", {}).get(name, "").rpartition(":")
    if not home:
        raise SiteError(f"{module.path} exports {name}, but does not define or import it")
    return _definition(module.modules_collection[home], current)


def _index(modules: list[griffe.Module]) -> str:
    rows = []
    for module in modules:
        public = public_path(module.path)
        summary = module.docstring.lines[0] if module.docstring else ""
        rows.append(f"| [`{public}`]({public}.md) | {summary} |")
    head = "# API reference\n\nThese modules and the names on their pages are public.\n"
    return "\n".join([head, "| Module | Summary |", "|--|--|", *rows, ""])
