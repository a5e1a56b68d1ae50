"""A step of the vacuum is short, however long SQLite takes to release a page."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from huffleraft.node.store import vacuum
from huffleraft.node.store.database import PAGE_BYTES, Database


@pytest.fixture
def database(tmp_path: Path) -> Iterator[Database]:
    """A database with about 600 free pages, between which 200 are in use."""
    with closing(Database(tmp_path / "test.db")) as database:
        with database.transaction(0):
            database.execute("CREATE TABLE rows (number INTEGER PRIMARY KEY, value)")
            for number in range(200):
                database.execute("INSERT INTO rows VALUES (?, ?)", (number, value_of(number)))
            database.execute("DELETE FROM rows WHERE number % 4 != 3")
        yield database


def value_of(number: int) -> bytes:
    return bytes([number]) * 4 * PAGE_BYTES


def release_all(
    database: Database, monkeypatch: pytest.MonkeyPatch, page_seconds: float, kept: int
) -> list[int]:
    """Vacuum as if each page took *page_seconds*, and return how many each step released."""

    def free() -> int:
        return database.pragma("freelist_count")

    monkeypatch.setattr(vacuum, "time", SimpleNamespace(thread_time=lambda: -free() * page_seconds))
    steps, before, releasing = [], free(), vacuum.Vacuum(database)
    while releasing.step(kept):
        steps.append(before - free())
        before = free()
    assert free() == kept
    return steps


@pytest.mark.parametrize(
    "page_seconds, first_steps, kept",
    [
        (0, [8, 16, 32, 64, 128, 256], 7),
        (0.0003, [8, 16, 32, 33, 33, 33], 400),
        (5, [8, 1, 1, 1], 580),
    ],
    ids=["free", "slow", "very slow"],
)
def test_steps_adapt_to_ten_milliseconds_but_release_at_least_a_page(
    database: Database,
    monkeypatch: pytest.MonkeyPatch,
    page_seconds: float,
    first_steps: list[int],
    kept: int,
) -> None:
    """The first case is that of a simulation, whose clock does not advance during a step."""
    steps = release_all(database, monkeypatch, page_seconds, kept)
    assert steps[: len(first_steps)] == first_steps
    assert max(steps) == max(first_steps)


def test_a_step_is_a_few_statements_whatever_its_size(database: Database) -> None:
    """Each statement has to wait for the GIL if another thread is busy."""
    statements: list[str] = []
    database._driver.set_trace_callback(statements.append)
    assert vacuum.Vacuum(database).step(0)
    assert len(statements) <= 3


def test_a_later_vacuum_starts_with_a_small_step_again(database: Database) -> None:
    steps = vacuum.Vacuum(database)
    while steps.step(300):
        pass
    assert steps.step(0)
    assert database.pragma("freelist_count") == 300 - 8


def test_the_file_shrinks_and_the_moved_rows_are_intact(
    database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    release_all(database, monkeypatch, 0.0001, 0)
    assert database.checkpoint()
    assert database.path.stat().st_size < 220 * PAGE_BYTES
    assert database.pragma("integrity_check") == "ok"
    rows = database.connection.exec_driver_sql("SELECT * FROM rows").all()
    assert rows == [(number, value_of(number)) for number in range(3, 200, 4)]
