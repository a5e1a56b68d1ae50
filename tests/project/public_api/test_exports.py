"""What a program names can be imported from a package that offers it, not from where it is made."""

import inspect
import re
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import get_args, get_type_hints

import pytest

import huffleraft
from huffleraft import raftstore
from huffleraft.raftstore import RaftStore, SyncRaftStore

PROJECT = Path(__file__).parents[3]
GUIDES = [page for page in PROJECT.glob("docs/**/*.md") if "book" not in page.parts[-2:]]
PAGES = [PROJECT / "README.md", *GUIDES, *PROJECT.glob("examples/*.py")]
IMPORTS = re.compile(r"^ *from (huffleraft[\w.]*) import (?:\(([^)]*)\)|(.*))$", re.MULTILINE)


def classes(hint: object) -> Iterator[type]:
    """The classes of huffleraft that an annotation names."""
    if isinstance(hint, type) and hint.__module__.startswith("huffleraft."):
        yield hint
    for part in get_args(hint):
        yield from classes(part)


@pytest.mark.parametrize("store", [RaftStore, SyncRaftStore])
def test_all_that_a_store_takes_and_returns_is_offered_beside_it(store: type) -> None:
    offered = {
        getattr(package, name)
        for package in (huffleraft, raftstore, huffleraft.core)
        for name in package.__all__
        if name != "__version__"
    }
    named = {
        one
        for name, method in inspect.getmembers(store, callable)
        if not name.startswith("_")
        for hint in get_type_hints(method).values()
        for one in classes(hint)
    }
    assert len(named) > 10
    # An operation may return its response struct from `huffleraft.node.wire`.
    named = {one for one in named if one.__module__ != "huffleraft.node.wire"}
    assert {one.__name__ for one in named - offered} <= {"Opening"}  # nobody makes one


def test_the_pages_and_examples_import_only_what_is_offered() -> None:
    found = [
        (package, name)
        for page in PAGES
        for package, several, one in IMPORTS.findall(page.read_text("utf-8"))
        for name in re.findall(r"\w+", re.sub(r" as \w+|#.*", "", several or one))
    ]
    assert ("huffleraft", "RaftStore") in found
    assert [
        (package, name)
        for package, name in found
        if name not in getattr(import_module(package), "__all__", ())
        and not (package == "huffleraft" and name == "core")
    ] == []
