"""A bug changes the running core as its patches say, and only while it is switched on."""

import ast
import inspect
import threading
from importlib import import_module

import pytest

from huffleraft.core import EntryId, election
from huffleraft.playground.bugs import BUGS, patched_files, switched_off, switched_on
from huffleraft.playground.patching import Patch, PatchRefused, patch_files, patched_code
from huffleraft.scripts.cluster import CoreCluster

EMPTY_LOG = EntryId(0, 0)


def votes_for_an_empty_log():
    return election.is_up_to_date(CoreCluster(1)["n1"], EMPTY_LOG)


def without_function_bodies(source):
    tree = ast.parse(source)
    for node in ast.walk(tree):
        if isinstance(node, ast.FunctionDef):
            node.body = []
    return ast.dump(tree)


@pytest.mark.long
@pytest.mark.parametrize("bug", BUGS)
def test_a_bug_changes_only_the_bodies_of_functions(bug):
    ((module, file),) = patched_files(bug).items()
    original = inspect.getsource(import_module(module))
    assert file.text != original
    assert without_function_bodies(file.text) == without_function_bodies(original)


@pytest.mark.parametrize("bug", BUGS)
def test_line_numbers_refer_to_the_patched_source(bug):
    ((module, file),) = patched_files(bug).items()
    lines = file.text.splitlines()
    functions = patched_code(BUGS[bug].patches)
    assert len(functions) == sum(line.lstrip().startswith("def ") for line in lines)
    with switched_on(bug):
        for function in functions:
            first = lines[function.__code__.co_firstlineno - 1].lstrip()
            assert first.startswith((f"def {function.__name__}(", "@")), module


def test_a_patched_file_names_the_lines_that_changed():
    (file,) = patched_files("E04b").values()
    assert [file.text.splitlines()[number - 1] for number in file.changed] == ["    return True"]
    assert file.removed == ("    return last_log_id >= server.log.last_id",)


def test_the_line_after_a_deleted_line_counts_as_changed():
    (file,) = patched_files("E03b").values()
    (number,) = file.changed
    assert "is_up_to_date" in file.text.splitlines()[number - 1]


def test_a_bug_is_on_only_inside_its_block():
    with switched_on("E04b"):
        assert votes_for_an_empty_log()
        with switched_on("E04b"):
            assert votes_for_an_empty_log()
        assert votes_for_an_empty_log()
    assert not votes_for_an_empty_log()


def test_a_bug_can_be_switched_off_for_a_part_of_its_block():
    with switched_on("E04b"), switched_on("E04b"):
        with switched_off():
            assert not votes_for_an_empty_log()
        assert votes_for_an_empty_log()


def test_an_exception_switches_the_bug_off():
    with pytest.raises(KeyError), switched_on("E04b"):
        raise KeyError
    with switched_on(None):
        assert not votes_for_an_empty_log()


@pytest.mark.parametrize("inner", [None, "C01"])
def test_a_block_cannot_contain_one_for_a_different_bug(inner):
    with switched_on("E04b"), pytest.raises(RuntimeError, match="E04b"), switched_on(inner):
        pass


def test_a_thread_never_sees_the_bug_of_another():
    seen = []

    def run_without_a_bug():
        with switched_on(None):
            seen.append(votes_for_an_empty_log())

    thread = threading.Thread(target=run_without_a_bug)
    with switched_on("E04b"):
        thread.start()
        thread.join(0.05)  # This gives it a chance to run too early. It must still be waiting.
        assert thread.is_alive()
    thread.join()
    assert seen == [False]


def test_an_unknown_bug_is_refused_with_the_list_of_bugs():
    with pytest.raises(ValueError, match=r"there is no bug 'C99'.*C01"), switched_on("C99"):
        pass


@pytest.mark.parametrize("old", ["no such text", "server"])
def test_a_patch_must_match_exactly_once(old):
    with pytest.raises(PatchRefused, match="not once"):
        patch_files((Patch("huffleraft.core.commit", old, ""),))
