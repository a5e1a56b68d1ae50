"""The pytest plugin for `--split-files`, with which each test file is collected only once.

Normally every xdist worker collects all files. Here each collects only its own share, and xdist's
mode `each` runs whatever a worker has collected. No worker can take over another's tests, so this
suits only tests that are short.
"""

import zlib
from collections.abc import Sequence
from pathlib import Path

import pytest


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--split-files", action="store_true", help="give each worker its own files")


def pytest_configure(config: pytest.Config) -> None:
    if not config.getoption("--split-files"):
        return
    if hasattr(config, "workerinput"):
        config.pluginmanager.register(Share(config))
    elif config.getoption("numprocesses"):
        config.option.dist = "each"
        config.option.maxworkerrestart = "0"  # A new worker would have no share.
        config.pluginmanager.register(Total())


class Share:
    """Limits a worker to its own files."""

    def __init__(self, config: pytest.Config) -> None:
        self._root = config.rootpath
        self._number = int(config.workerinput["workerid"].removeprefix("gw"))
        self._count = config.workerinput["workercount"]

    def _owns(self, file: Path) -> bool:
        return zlib.crc32(bytes(file.relative_to(self._root))) % self._count == self._number

    def pytest_ignore_collect(self, collection_path: Path) -> bool | None:
        return (collection_path.match("test_*.py") and not self._owns(collection_path)) or None

    def pytest_collection_modifyitems(self, items: list[pytest.Item]) -> None:
        # pytest never ignores a file that the command line names.
        owned = set(filter(self._owns, {item.path for item in items}))
        items[:] = [item for item in items if item.path in owned]


class Total:
    """Bases the progress and the exit code on all workers. xdist assumes that they are alike."""

    def pytest_sessionstart(self, session: pytest.Session) -> None:
        self._session, self._total = session, 0

    def pytest_xdist_node_collection_finished(self, ids: Sequence[str]) -> None:
        self._total += len(ids)

    def pytest_runtest_logstart(self) -> None:
        self._session.testscollected = self._total

    def pytest_testnodedown(self, error: object) -> None:
        # If a worker dies while it collects, xdist runs no test, and can still exit with 0.
        if error:
            self._session.testsfailed += 1
