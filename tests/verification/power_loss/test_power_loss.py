"""A node restarts with all acknowledged data after a power loss, and a missing sync is caught."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from huffleraft.node.store import directory, identity
from huffleraft.node.store.database import Database
from huffleraft.node.store.snapshots import files
from tests.huffleraft.node.store.directories import in_memory
from tests.support.planted import first_in_ci
from tests.support.seed import SEED
from tests.verification.power_loss.campaign import Broken, Tally, run_one


def lose_power(seed: int, folder: Path, *, images: int, symptom: str = "") -> Broken | None:
    """Try seeds until a restart fails with *symptom*. One missing sync can have several."""
    tally, broken = Tally(), None
    while (broken is None or symptom not in broken.what) and tally.images < images:
        broken, seed = run_one(seed, folder, tally), seed + 1
    return broken


@pytest.fixture
def folder() -> Iterator[Path]:
    with TemporaryDirectory(dir=in_memory()) as name:
        yield Path(name)


@pytest.mark.full
def test_a_node_restarts_with_all_acknowledged_data_after_a_power_loss(
    folder: Path,
) -> None:
    broken = lose_power(SEED, folder, images=200)

    assert broken is None, f"{broken.what}\nagain: {broken.command}"


def lax_commits(monkeypatch: pytest.MonkeyPatch) -> None:
    pragma = Database.pragma
    monkeypatch.setattr(
        Database, "pragma", lambda self, text: pragma(self, text.replace("=FULL", "=NORMAL"))
    )


def checkpoints_without_syncs(monkeypatch: pytest.MonkeyPatch) -> None:
    checkpoint = Database.checkpoint

    def unsynced(self: Database, mode: str = "PASSIVE") -> bool:
        self.pragma("synchronous=OFF")
        try:
            return checkpoint(self, mode)
        finally:
            self.pragma("synchronous=FULL")

    monkeypatch.setattr(Database, "checkpoint", unsynced)
    monkeypatch.setattr("huffleraft.node.store.stamp.sync_file", lambda _: None)


def copies_named_before_they_are_synced(monkeypatch: pytest.MonkeyPatch) -> None:
    sync = files.sync
    monkeypatch.setattr(files, "sync", lambda path: sync(path) if path.is_dir() else None)


def names_of_copies_never_synced(monkeypatch: pytest.MonkeyPatch) -> None:
    sync = files.sync
    monkeypatch.setattr(files, "sync", lambda path: None if path.is_dir() else sync(path))


def identity_named_before_it_is_synced(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(identity, "sync_file", lambda _: None)


@pytest.mark.long
@pytest.mark.parametrize(
    "plant,what",
    first_in_ci(
        [
            (lax_commits, "is missing, and [] is unexpected"),
            (checkpoints_without_syncs, "newer than huffleraft.db"),
            (copies_named_before_they_are_synced, "snapshots/incoming is damaged"),
            (names_of_copies_never_synced, "it is missing and has not been installed yet"),
            (identity_named_before_it_is_synced, "identity.json is damaged"),
        ]
    ),
)
def test_a_missing_sync_is_caught(
    plant: Callable[[pytest.MonkeyPatch], None],
    what: str,
    folder: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    plant(monkeypatch)

    broken = lose_power(4, folder, images=500, symptom=what)

    assert isinstance(broken, Broken)
    assert what in broken.what


@pytest.mark.long
def test_a_data_directory_whose_name_is_never_synced_is_lost(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(directory, "sync", lambda _: None)

    broken = lose_power(4, folder, images=500)

    # The node then starts empty. The message depends on what it had stored when the power failed.
    assert isinstance(broken, Broken)
    assert broken.image.names == {}
