"""The pytest plugin for `--stage NAME`, which selects the tests of one stage.

Collecting all tests takes longer than some stages do. So a file is not even imported if its path
and the markers in its text show that it has no test for the stage.
"""

import re
from collections.abc import Iterable, Sequence
from functools import cache
from pathlib import Path

import pytest

from tests.stages.table import TABLE, TIERS, find_stage, load_stages

_PYTESTMARK = re.compile(r"^pytestmark = (\[\n(?: .*\n)+|.*)", re.MULTILINE)
_MARKER = re.compile(r"pytest\.mark\.(\w+)")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--stage", metavar="NAME,...", help=f"run only these stages of {TABLE}")


def pytest_configure(config: pytest.Config) -> None:
    if names := config.getoption("--stage"):
        config.pluginmanager.register(Selection(config.rootpath, names.split(",")))


class Selection:
    """Keeps the tests of the *chosen* stages."""

    def __init__(self, root: Path, chosen: Sequence[str]) -> None:
        stages = load_stages(root)
        names = [stage.name for stage in stages if stage.tier]
        for name in chosen:
            if name not in names:
                raise pytest.UsageError(f"unknown stage {name!r}; choose from: {' '.join(names)}")

        @cache
        def is_chosen(file: Path, tier: str) -> bool:
            return find_stage(stages, file.relative_to(root / "tests"), tier).name in chosen

        self._is_chosen = is_chosen

    def pytest_ignore_collect(self, collection_path: Path) -> bool | None:
        if not collection_path.match("test_*.py"):
            return None
        possible = _possible_tiers(collection_path)
        return None if any(self._is_chosen(collection_path, tier) for tier in possible) else True

    def pytest_collection_modifyitems(
        self, config: pytest.Config, items: list[pytest.Item]
    ) -> None:
        kept, others = [], []
        for item in items:
            # The file's tier counts too, so that a misread `pytestmark` cannot lose a test.
            tier = _last_tier([_file_tier(item.path), *(mark.name for mark in item.iter_markers())])
            if tier not in _possible_tiers(item.path):
                raise pytest.UsageError(
                    f"{item.nodeid} is marked {tier}, but that stage would not import its file; "
                    f"write pytest.mark.{tier} in the file itself"
                )
            (kept if self._is_chosen(item.path, tier) else others).append(item)
        config.hook.pytest_deselected(items=others)
        items[:] = kept


@cache
def _possible_tiers(file: Path) -> set[str]:
    """Return the tiers that tests in *file* can have.

    The marker `full` often comes from elsewhere, such as a fixture.
    """
    lowest = _file_tier(file)
    named = {lowest, *_MARKER.findall(file.read_text("utf-8")), "full"}
    return named.intersection(TIERS[TIERS.index(lowest) :])


@cache
def _file_tier(file: Path) -> str:
    marks = "".join(_PYTESTMARK.findall(file.read_text("utf-8")))
    return _last_tier(_MARKER.findall(marks))


def _last_tier(markers: Iterable[str]) -> str:
    return max((name for name in markers if name in TIERS), key=TIERS.index, default=TIERS[0])
