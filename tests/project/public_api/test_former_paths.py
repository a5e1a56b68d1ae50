"""A module that has moved can still be imported and run under its former path."""

import pickle
import pkgutil
import re
import subprocess
import sys
from importlib import import_module

import pytest

import jepsen_lite
from jepsen_lite.support.former_paths import FORMER_PATHS
from tests.project.public_api.signatures import ROOT


def python(*arguments):
    return subprocess.check_output([sys.executable, *arguments], cwd=ROOT, text=True)


@pytest.mark.parametrize("former, current", FORMER_PATHS.items())
def test_both_paths_give_the_same_modules(former, current):
    folders = getattr(import_module(f"jepsen_lite.{current}"), "__path__", [])
    inner = [f".{module.name}" for module in pkgutil.iter_modules(folders)]

    for suffix in ["", *inner]:
        module = import_module(f"jepsen_lite.{former}{suffix}")
        assert module is import_module(f"jepsen_lite.{current}{suffix}")
        assert module.__spec__.name == f"jepsen_lite.{current}{suffix}"


@pytest.mark.parametrize("former", FORMER_PATHS)
def test_a_former_path_hides_no_module(former):
    path = ROOT.joinpath("jepsen_lite", *former.split("."))

    assert not path.with_suffix(".py").exists()
    assert list(path.rglob("*.py")) == []


def test_the_source_uses_no_former_path():
    """The import contracts would not see such an import."""
    names = "|".join(map(re.escape, FORMER_PATHS))
    former_import = re.compile(rf"^ *(from|import) jepsen_lite\.({names})\b(?!.*\{{)", re.MULTILINE)
    files = list((ROOT / "jepsen_lite").rglob("*.py"))

    assert files
    assert [file for file in files if former_import.search(file.read_text("utf-8"))] == []


def test_a_missing_module_is_reported_under_the_name_that_was_imported():
    with pytest.raises(ModuleNotFoundError, match=r"'jepsen_lite\.cluster\.nothing'"):
        import_module("jepsen_lite.cluster.nothing")


def test_a_pickle_finds_a_class_that_has_moved():
    assert pickle.loads(b"cjepsen_lite.result\nRunResult\n.") is jepsen_lite.RunResult


@pytest.mark.long
@pytest.mark.parametrize("imported", ["jepsen_lite.proxy.links", "jepsen_lite.nemeses"])
def test_a_moved_module_is_an_attribute_of_the_package(imported):
    program = f"import {imported}; print(jepsen_lite.proxy.links.__name__)"

    assert python("-c", program) == "jepsen_lite.machine.proxy.links\n"


@pytest.mark.long
@pytest.mark.parametrize("program", ["canaries", "kills"])
def test_a_moved_program_runs(program):
    assert python("-m", f"jepsen_lite.{program}", "--help").startswith(f"usage: {program}")
