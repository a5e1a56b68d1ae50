"""Creating and deleting run folders leaves the other files next to them alone."""

from pathlib import Path

import pytest

from jepsen_lite.support.disposal import allow_deletion, keep_source
from jepsen_lite.support.folders import (
    KEPT,
    LATEST,
    in_use,
    new_run_folder,
    remaining_runs,
    remove_data,
    run_folders,
    set_aside,
)


def test_a_new_folder_is_the_latest(tmp_path: Path) -> None:
    runs = tmp_path / "runs"

    first, second = new_run_folder(runs, 1), new_run_folder(runs, 2)

    assert first.is_dir()
    assert (runs / LATEST).resolve() == second
    assert second.name.endswith("Z-2")


def test_only_the_oldest_runs_are_deleted(tmp_path: Path) -> None:
    runs = [tmp_path / f"20200101T{number:06}Z-7" for number in range(KEPT + 3)]
    others = [tmp_path / name for name in ("0", "documents", "20200101T000000Z-7.tar", "20200101")]
    for folder in (*runs, *others):
        folder.mkdir()
        allow_deletion(folder)
    (tmp_path / "20200101T000001Z-8").symlink_to(others[0])

    latest = new_run_folder(tmp_path, 9)

    assert [folder for folder in runs if folder.exists()] == runs[4:]
    assert all(folder.is_dir() for folder in (*others, latest))
    assert (tmp_path / "20200101T000001Z-8").is_symlink()


@pytest.mark.parametrize("reason", ["failed", "early notes", "notes", "edited", "replayed", None])
def test_an_old_run_is_deleted_only_if_it_passed_and_is_untouched(tmp_path, reason):
    old, *newer = (tmp_path / f"20200101T{number:06}Z-7" for number in range(KEPT))
    for folder in (old / "nodes" / "n1", *newer):
        folder.mkdir(parents=True)
    (old / "schedule.txt").write_text("kill n1")
    if reason == "early notes":
        (old / "notes.md").touch()
    if reason != "failed":
        allow_deletion(old)
    if reason == "notes":
        (old / "nodes" / "n1" / "notes.md").touch()
    if reason == "edited":
        (old / "schedule.txt").write_text("kill n2")
    if reason == "replayed":
        keep_source(old / "schedule.txt")

    new_run_folder(tmp_path, 9)

    assert old.exists() == bool(remaining_runs(tmp_path)) == bool(reason)


@pytest.mark.parametrize("create", [Path.touch, Path.mkdir, lambda path: path.symlink_to("mine")])
def test_a_latest_of_the_user_is_not_replaced(tmp_path, create):
    create(tmp_path / LATEST)

    folder = new_run_folder(tmp_path, 1)

    assert (tmp_path / LATEST).resolve() != folder


def test_making_room_keeps_everything_that_was_there(tmp_path):
    for text in "ab":
        (tmp_path / "shrunk").write_text(text)
        set_aside(tmp_path / "shrunk")

    assert [path.read_text() for path in sorted(tmp_path.iterdir())] == ["a", "b"]


def test_removing_the_data_keeps_the_logs(tmp_path: Path) -> None:
    data = [tmp_path / "nodes" / "n1" / "data", tmp_path / "act" / "data"]
    for folder in data:
        folder.mkdir(parents=True)
        (folder.parent / "log").touch()

    remove_data(tmp_path)

    assert not any(folder.exists() for folder in data)
    assert all((folder.parent / "log").exists() for folder in data)


def test_runs_with_the_same_seed_get_their_own_folders(tmp_path: Path) -> None:
    folders = {new_run_folder(tmp_path, 7) for _ in range(3)}

    assert len(folders) == 3
    assert set(run_folders(tmp_path)) == folders


def test_a_folder_that_is_in_use_is_not_deleted(tmp_path: Path) -> None:
    busy, idle, *_ = runs = [tmp_path / f"20200101T{number:06}Z-7" for number in range(KEPT + 1)]
    for folder in runs:
        folder.mkdir()
        allow_deletion(folder)

    with in_use(busy):
        new_run_folder(tmp_path, 9)

    assert (busy.exists(), idle.exists()) == (True, False)
