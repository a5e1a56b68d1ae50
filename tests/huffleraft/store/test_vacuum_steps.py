"""A step of the vacuum is short, however long SQLite takes to release a page."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest

from huffleraft.store import vacuum
from huffleraft.store.database import PAGE_BYTES, Database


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

    monkeypatch.setattr(vacuum, "time", SimpleNamespace(monotonic=lambda: -free() * page_seconds))
    steps, before = [], free()
    while vacuum.vacuum(database, kept):
        steps.append(before - free())
        before = free()
    assert free() == kept
    return steps


@pytest.mark.parametrize(
    "page_seconds, pages, kept", [(0, 256, 7), (0.0003, 34, 400), (5, 1, 590)], ids=str
)
def test_a_step_stops_after_ten_milliseconds_but_releases_at_least_a_page(
    database: Database, monkeypatch: pytest.MonkeyPatch, page_seconds: float, pages: int, kept: int
) -> None:
    """The first case is that of a simulation, whose clock does not advance during a step."""
    *full_steps, last = release_all(database, monkeypatch, page_seconds, kept)
    assert set(full_steps) == {pages}
    assert 0 < last <= pages


def test_the_file_shrinks_and_the_moved_rows_are_intact(
    database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    release_all(database, monkeypatch, 0.0001, 0)
    assert database.checkpoint()
    assert database.path.stat().st_size < 220 * PAGE_BYTES
    assert database.pragma("integrity_check") == "ok"
    rows = database.connection.exec_driver_sql("SELECT * FROM rows").all()
    assert rows == [(number, value_of(number)) for number in range(3, 200, 4)]
