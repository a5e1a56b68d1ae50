"""A mix of files from different times serves its newest data, or is refused and not modified."""

from __future__ import annotations

import errno
import os
import sqlite3
from contextlib import closing
from functools import cache, partial
from itertools import product
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from zipfile import ZipFile

import anyio
import pytest

from huffleraft.core import Persist, Vote
from huffleraft.errors import StorageCorrupt, StorageFull
from huffleraft.node.codec.checksums import checksum
from huffleraft.node.ports import Flush
from huffleraft.node.store import checkpoint, pairing, recovery, wal
from huffleraft.node.store.directory import DATABASE, IDENTITY, KEPT_WAL, WAL
from huffleraft.node.store.inspection import find_identity, inspect
from huffleraft.node.store.sqlite import open_sqlite
from huffleraft.raftstore.restore.survivor import restore_survivor
from tests.huffleraft.node.store.directories import contents, in_memory
from tests.huffleraft.node.store.mixtures import (
    Recording,
    read_files,
    run_checkpoint,
    run_other_tool,
    served,
    torn,
    write_files,
)
from tests.huffleraft.node.store.strategies import FOUNDING, commands
from tests.huffleraft.node.store.system_calls import hooked

RELEASED = Path(__file__).parents[2] / "raftstore"


@pytest.fixture
def node():
    with TemporaryDirectory(dir=in_memory()) as folder:
        yield Path(folder, "node")


def record_run():
    with TemporaryDirectory(dir=in_memory()) as folder:
        recorded = Recording(Path(folder))
        anyio.run(recorded.run)
    return recorded


recording = pytest.fixture(record_run, scope="module", name="recording")


def mixtures(recording, names):
    """Return each choice of the moments at which the named files changed. None omits a file."""
    choices = []
    for name in names:
        first = {}
        for moment, files in enumerate(recording.moments):
            if name in files:
                first.setdefault(files[name], moment)
        choices.append([None, *first.values()])
    return [dict(zip(names, choice, strict=True)) for choice in product(*choices)]


def is_close(mixture):
    """Whether the files are close in time, which makes them the hardest to tell apart."""
    moments = [moment for moment in mixture.values() if moment is not None]
    return bool(moments) and max(moments) - min(moments) <= 10


def losses(recording, chosen, node):
    """Yield the mixtures that open with other data than the node had when they were copied."""
    state_at = cache(lambda moment: served(recording.moments[moment], node))

    def has_data(name, moment):
        files = {name: recording.moments[moment][name]}
        return name == DATABASE or wal.scan(write_files(files, node) / name).committed

    for mixture in chosen:
        present = {name: moment for name, moment in mixture.items() if moment is not None}
        others = recording.steps["snapshot received"]
        files = {name: data for name, data in others.items() if name not in mixture}
        files |= {name: recording.moments[moment][name] for name, moment in present.items()}
        if state := served(files, node):
            newest = max(moment for name, moment in present.items() if has_data(name, moment))
            if state != state_at(newest):
                yield mixture


@pytest.mark.long
def test_a_copy_of_any_single_moment_opens(recording, node):
    assert len(recording.moments) > 80
    assert [at for at, files in enumerate(recording.moments) if not served(files, node)] == []


@pytest.mark.long
@pytest.mark.parametrize("names", [(DATABASE, WAL), (DATABASE, WAL, KEPT_WAL)])
def test_a_sample_of_the_mixtures_loses_nothing(recording, node, names):
    chosen = Random(1).sample(list(filter(is_close, mixtures(recording, names))), 150)
    assert list(losses(recording, chosen, node)) == []


@pytest.mark.full
@pytest.mark.parametrize("log", [WAL, KEPT_WAL])
def test_no_pair_of_a_database_and_a_log_loses_anything(recording, node, log):
    chosen = [{WAL: None} | mixture for mixture in mixtures(recording, (DATABASE, log))]
    assert list(losses(recording, chosen, node)) == []


@pytest.mark.full
def test_no_mixture_with_both_names_of_the_log_loses_anything(recording, node):
    chosen = filter(is_close, mixtures(recording, (DATABASE, WAL, KEPT_WAL)))
    assert list(losses(recording, chosen, node)) == []


@pytest.mark.full
@pytest.mark.parametrize(
    "module, check, names",
    [
        (pairing, "_require_stamp_in_log", (DATABASE, WAL)),
        (pairing, "_is_unfinished", (DATABASE, WAL)),
        (pairing, "_require_no_newer_link", (DATABASE, WAL, KEPT_WAL)),
        (recovery, "require_nothing_undone", (DATABASE, WAL)),
    ],
)
def test_each_check_prevents_a_loss(recording, node, monkeypatch, module, check, names):
    monkeypatch.setattr(module, check, lambda *_: None)
    assert any(losses(recording, filter(is_close, mixtures(recording, names)), node))


@pytest.mark.parametrize(
    "database, log, relation",
    [
        ("stopped", "before the stop", "older"),
        ("checkpoint", "first write", "older"),
        ("merged by another tool", "after a kill", "older"),
        ("first write", "checkpoint", "newer"),
        ("stopped", "restarted", "newer"),
    ],
)
def test_every_opener_names_the_older_file(recording, node, database, log, relation):
    files = recording.steps[database] | {WAL: recording.steps[log][WAL]}
    write_files(files, node)
    for opener in (inspect, contents, partial(restore_survivor, data_dir=node.with_name("new"))):
        with pytest.raises(StorageCorrupt, match=f"{WAL} .* {relation} than {DATABASE}"):
            opener(node)
    assert read_files(node) == files


@pytest.mark.long
@pytest.mark.parametrize("step", ["snapshot made", "snapshot received", "stopped"])
def test_the_other_files_never_change_what_is_served(recording, node, step):
    whole = recording.steps[step]
    expected = served(whole, node)
    versions = {
        item for files in recording.moments for item in files.items() if DATABASE not in item[0]
    }
    for name, data in versions | {(f"{DATABASE}-shm", Random(1).randbytes(32768))}:
        assert served(whole | {name: data}, node) == expected
    for missing in whole.keys() - {DATABASE, WAL}:
        state = served({name: data for name, data in whole.items() if name != missing}, node)
        assert state == (None if missing == "snapshots/incoming" else expected)


def test_a_directory_that_lacks_only_its_identity_file_is_not_empty(recording, node):
    (write_files(recording.steps["append"], node) / IDENTITY).unlink()
    assert find_identity(node) == FOUNDING.identity


@pytest.mark.long
def test_the_log_of_a_node_with_the_same_ids_and_history_is_refused(recording, node):
    for step, files in record_run().steps.items():
        if WAL in files:
            assert served(recording.steps[step] | {WAL: files[WAL]}, node) is None


@pytest.mark.long
def test_a_journal_from_the_creation_does_not_empty_the_database(recording, node):
    name, journals = f"{DATABASE}-journal", set()
    with hooked(lambda *_: journals.add(read_files(node).get(name, b""))):
        contents(node)
    stopped = recording.steps["stopped"]
    expected = served(stopped, node)
    states = [served(stopped | {name: journal}, node) for journal in journals]
    assert None in states
    assert all(state in (None, expected) for state in states)


@pytest.mark.long
@pytest.mark.parametrize(
    "later",
    [
        Persist(2, vote=Vote(3, None)),
        Persist(2, vote=Vote(2, "n2")),
        Persist(2, entries=commands(5, 1)),
        Persist(2, truncate_from=3, entries=commands(3, 1, term=2)),
        Flush(3, {}, {}),
    ],
)
def test_a_shorter_log_does_not_undo_a_write_that_another_tool_has_merged(node, later):
    async def run():
        store, _ = await open_sqlite(node, found=FOUNDING)
        await store.write([Persist(1, vote=Vote(2, None), entries=commands(2, 3))])
        await store.flush(Flush(2, {}, {}))
        shorter = read_files(node)[WAL]
        await (store.flush(later) if isinstance(later, Flush) else store.write([later]))
        killed = read_files(node)
        await store.close()
        return shorter, killed

    shorter, killed = anyio.run(run)
    run_other_tool(write_files(killed, node))
    assert served(read_files(node) | {WAL: shorter}, node) is None


@pytest.mark.long
@pytest.mark.parametrize("step", ["second write", "snapshot installed", "vote"])
def test_a_crash_during_the_checkpoint_of_another_tool_is_not_refused(recording, node, step):
    files = recording.steps[step]
    expected = served(files, node)
    run_other_tool(write_files(files, node))
    merged = read_files(node)[DATABASE]
    for seed in range(12):
        database = torn(files[DATABASE], merged, Random(seed))
        assert served(files | {DATABASE: database}, node) == expected


@pytest.mark.long
@pytest.mark.parametrize(
    "script",
    ["PRAGMA auto_vacuum = INCREMENTAL; VACUUM", "ANALYZE", "REINDEX", "CREATE TABLE notes (text)"],
)
def test_an_interrupted_write_of_another_tool_is_not_refused(recording, node, script):
    stopped, moments = recording.steps["stopped"], []
    expected = served(stopped, node)
    write_files(stopped, node)
    with hooked(lambda *_: moments.append(read_files(node))):
        run_other_tool(node, script)
    assert any(len(files.get(WAL, b"")) > wal.HEADER_BYTES for files in moments)
    for files in {(files[DATABASE], files.get(WAL)): files for files in moments}.values():
        assert served(files, node) == expected


@pytest.mark.long
@pytest.mark.parametrize("successes", [0, 1])
def test_a_disk_that_is_too_full_for_a_stamp_causes_no_refusal(node, monkeypatch, successes):
    calls, images = [checkpoint.overwrite_file_stamp] * successes, []

    def overwrite(*arguments):
        if not calls:
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        calls.pop()(*arguments)

    async def run():
        store, _ = await open_sqlite(node, found=FOUNDING)
        with monkeypatch.context() as patch:
            patch.setattr(checkpoint, "overwrite_file_stamp", overwrite)
            await run_checkpoint(store)
            if successes:
                with pytest.raises(StorageFull):
                    await store.write([Persist(1, vote=Vote(2, None))])
        images.append(read_files(node))
        await store.write([Persist(1, vote=Vote(3, None))])
        images.append(read_files(node))
        await store.close()

    anyio.run(run)
    assert [served(files, node)[0].vote.current_term for files in images] == [1, 3]


def run_earlier_release(node):
    """Start and stop as releases up to 0.5.0 did, and return the files after each write."""
    images = []
    with closing(sqlite3.connect(node / DATABASE, isolation_level=None)) as connection:
        connection.execute("PRAGMA locking_mode=EXCLUSIVE")
        boot = connection.execute("SELECT boot FROM boot").fetchone()[0] + 1
        for flag in (True, False, True):
            row = boot, flag, checksum("boot", boot, flag)
            connection.execute("UPDATE boot SET boot = ?, closed = ?, seal = ?", row)
            if not flag:
                connection.execute("PRAGMA wal_checkpoint")
            images.append(read_files(node))
    return [*images, read_files(node)]


async def start_and_stop(node):
    store, _ = await open_sqlite(node)
    await store.close()


def unpack(archive, node):
    """Put the first data directory in *archive* at *node*."""
    with ZipFile(RELEASED / archive) as zipped:
        zipped.extractall(node.with_name("unpacked"))
    write_files(read_files(min(node.with_name("unpacked").rglob(DATABASE)).parent), node)


@pytest.mark.long
@pytest.mark.parametrize("archive", ["data-1.zip", "data-7.zip", "data-stamped.zip"])
def test_an_upgrade_protects_the_data_and_so_does_another_after_a_rollback(node, archive):
    unpack(archive, node)
    expected = inspect(node).state_hash
    for _ in range(2):
        images = run_earlier_release(node)
        for files in images:
            anyio.run(start_and_stop, write_files(files, node))
            assert inspect(node).state_hash == expected
        upgraded = read_files(node)
        for files in images[:-1]:
            with pytest.raises(StorageCorrupt, match=r"older than.*#move-a-directory$") as refusal:
                inspect(write_files(upgraded | {WAL: files[WAL]}, node))
            assert "remove" not in str(refusal.value)
        write_files(upgraded, node)


@pytest.mark.long
def test_a_crash_during_a_rebuild_that_moves_the_stamp_is_not_refused(node):
    unpack("data-1.zip", node)
    anyio.run(start_and_stop, node)
    expected = inspect(node).state_hash
    with closing(sqlite3.connect(node / DATABASE)) as connection:
        connection.executescript("PRAGMA auto_vacuum = INCREMENTAL; VACUUM")
        files = read_files(node)
    rebuilt = read_files(node)[DATABASE]
    for seed in range(16):
        database = torn(files[DATABASE], rebuilt, Random(seed))
        assert inspect(write_files(files | {DATABASE: database}, node)).state_hash == expected


def test_a_damaged_stamp_is_not_mistaken_for_a_missing_one(node):
    unpack("data-stamped.zip", node)
    anyio.run(start_and_stop, node)
    with closing(sqlite3.connect(node / DATABASE)) as connection:
        connection.executescript("UPDATE boot SET stamp = zeroblob(length(stamp))")
    with pytest.raises(StorageCorrupt, match="its stamp"):
        inspect(node)
