"""The project as a whole: what it promises by name exists, and the core stands alone."""

from __future__ import annotations

import ast
import re
import subprocess
import sys
import tomllib
from graphlib import TopologicalSorter
from itertools import chain
from pathlib import Path

import grimp
import pytest
from packaging.requirements import Requirement

import huffleraft

ROOT = Path(__file__).parents[2]
PACKAGES = ("huffleraft", "jepsen_lite")


def test_make_help_is_short_and_lists_the_targets_of_the_readme() -> None:
    listed = subprocess.run(
        ["make", "--no-print-directory", "help"],
        cwd=ROOT,
        capture_output=True,
        text=True,
        check=True,
    ).stdout
    targets = set(re.findall(r"^ *make ([a-z]+)", listed, re.MULTILINE))

    assert set(re.findall(r"\bmake ([a-z]+)", (ROOT / "README.md").read_text("utf-8"))) <= targets
    assert len(listed.splitlines()) <= 10


def test_the_version_is_the_newest_release_in_the_changelog() -> None:
    headings = re.findall(r"^## (.*)", (ROOT / "CHANGELOG.md").read_text("utf-8"), re.MULTILINE)
    releases = [tuple(map(int, heading.split("."))) for heading in headings]

    assert headings[0] == huffleraft.__version__
    assert releases == sorted(set(releases), reverse=True)


def test_every_dependency_is_pinned_to_a_version_that_pyproject_allows() -> None:
    project = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
    wanted = chain(project["dependencies"], *project["optional-dependencies"].values())
    constraints = (ROOT / "constraints.txt").read_text("utf-8")
    pinned = dict(re.findall(r"^([\w-]+)==(\S+)", constraints, re.MULTILINE))

    unpinned = [
        one.name
        for one in map(Requirement, wanted)
        if one.name != "huffleraft"
        and not (one.name in pinned and pinned[one.name] in one.specifier)
    ]

    assert unpinned == [], "run `make constraints`"
    assert "://" not in constraints


def test_every_page_that_the_source_names_exists() -> None:
    named = {
        page
        for folder in (*PACKAGES, "benchmarks", "examples", "spec")
        for path in (ROOT / folder).rglob("*.py")
        for page in re.findall(r"\bdocs/[\w/-]+\.md", path.read_text("utf-8"))
    }

    assert named
    assert [page for page in named if not (ROOT / page).exists()] == []


def test_the_architecture_page_names_every_package() -> None:
    page = (ROOT / "ARCHITECTURE.md").read_text("utf-8")
    packages = [file.parent for top in PACKAGES for file in (ROOT / top).glob("*/__init__.py")]

    assert [package for package in packages if f" {package.name}/" not in page] == []


@pytest.mark.parametrize("package", PACKAGES)
@pytest.mark.long
def test_every_module_opens_with_a_docstring(package: str) -> None:
    silent = [
        str(path.relative_to(ROOT))
        for path in (ROOT / package).rglob("*.py")
        if not ast.get_docstring(ast.parse(path.read_text()))
    ]

    assert not silent


def test_there_is_no_import_cycle() -> None:
    """Unlike the import contract, this also sees cycles through a package's `__init__.py`."""
    graph = grimp.build_graph(*PACKAGES, cache_dir=None)
    imports = {module: graph.find_modules_directly_imported_by(module) for module in graph.modules}

    assert len(list(TopologicalSorter(imports).static_order())) == len(imports)  # or CycleError


@pytest.mark.long
def test_the_cores_simulator_and_explorer_import_only_the_checker_of_jepsen_lite() -> None:
    graph = grimp.build_graph(*PACKAGES, "tests", cache_dir=None)
    for module in graph.modules:  # Importing a module also runs its package's `__init__.py`.
        if "." in (package := module.rpartition(".")[0]):
            graph.add_import(importer=module, imported=package)
    reached = {
        imported
        for program in ("core_simulator", "state_explorer")
        for module in graph.find_descendants(f"tests.verification.{program}")
        if ".test_" not in module
        for imported in graph.find_upstream_modules(module)
        if imported.startswith("jepsen_lite")
    }

    assert reached - graph.find_upstream_modules("jepsen_lite.checkers") == {"jepsen_lite.checkers"}


def test_the_public_names_are_there() -> None:
    for name in huffleraft.__all__:
        assert getattr(huffleraft, name) is not None


def test_the_core_and_the_playground_need_nothing_installed() -> None:
    program = (
        "import sys\n"
        f"sys.path[:] = [{str(ROOT)!r}] + [p for p in sys.path if 'site-packages' not in p]\n"
        "import huffleraft.core, huffleraft.core.invariants, huffleraft.driver\n"
        "import huffleraft.conformance, huffleraft.journal_file, huffleraft.snapshot_files\n"
        "import huffleraft.playground.api, huffleraft.playground.links\n"
        "own = {n.partition('.')[0] for n in sys.modules} - {'huffleraft'}\n"
        # `stdlib_module_names` omits the modules that Python's own build generates.
        "import os, pkgutil\n"
        "own -= {one.name for one in pkgutil.iter_modules([os.path.dirname(os.__file__)])}\n"
        "print(sorted(own - set(sys.stdlib_module_names) - set(sys.builtin_module_names)))"
    )

    run = subprocess.run(
        [sys.executable, "-I", "-S", "-c", program], capture_output=True, text=True, check=False
    )

    assert (run.stdout.strip(), run.stderr) == ("['__main__']", "")


def test_nothing_names_a_machine_or_a_registry() -> None:
    banned = re.compile(r"/home/[a-z]|/root/|" + "|".join(["py" + "pi.org", "python" + "hosted"]))
    texts = subprocess.run(
        ["git", "ls-files"], cwd=ROOT, capture_output=True, text=True, check=False
    ).stdout.split()
    for name in texts:
        path = ROOT / name
        if path.suffix in {".py", ".md", ".toml", ".txt", ""} and path.is_file():
            found = banned.search(path.read_text(errors="ignore"))
            assert found is None or name == "tests/project/test_project.py", f"{name}: {found}"
