"""The blocking interface, `with RaftStore.open(...)`, used from plain threads."""

import threading
from pathlib import Path

import pytest

from huffleraft import RaftStore
from huffleraft.errors import DataDirLocked, InvalidKey, Stopping, StorageFailed
from huffleraft.node.store.memory import MemoryDisk
from huffleraft.raftstore import Mismatch, Written


def test_a_script_writes_and_reads_without_an_event_loop(tmp_path: Path) -> None:
    with RaftStore.open(tmp_path, listen="127.0.0.1:0", create=True) as store:
        assert store.set("a", b"1").version == 1
        assert isinstance(store.cas("a", b"1", b"2"), Written)
        assert isinstance(store.cas("a", b"1", b"3"), Mismatch)
        found = store.get("a")
        assert found
        assert found.value == b"2"
        store.set("b", b"")
        assert [(one.key, one.value) for one in store.scan()] == [("a", b"2"), ("b", b"")]
        assert store.page(limit=1).next == "a"
        assert not store.delete("a").replayed
        assert not store.get("a", consistency="stale")
        assert store.status()["role"] == "leader"
    with RaftStore.open(tmp_path, listen="127.0.0.1:0", create=True) as store:
        assert [one.key for one in store.scan(values=False)] == ["b"]


def test_two_threads_write_concurrently() -> None:
    failures: list[BaseException] = []
    with RaftStore.open(MemoryDisk(), listen=None) as store:

        def write(name: str) -> None:
            try:
                for number in range(1, 51):
                    assert store.set(name, b"").version == number
            except BaseException as error:  # noqa: BLE001  # the main thread reports it below
                failures.append(error)

        threads = [threading.Thread(target=write, args=(name,)) for name in ("a", "b")]
        for one in threads:
            one.start()
        for one in threads:
            one.join()
        assert failures == []
        assert [(one.key, one.version) for one in store.scan()] == [("a", 50), ("b", 50)]


def test_huffleraft_errors_reach_the_caller_from_open_and_from_later_calls(tmp_path: Path) -> None:
    before = set(threading.enumerate())
    with RaftStore.open(tmp_path, listen=None) as store:
        with pytest.raises(InvalidKey):
            store.get("")
        with pytest.raises(DataDirLocked), RaftStore.open(tmp_path, listen=None):
            raise AssertionError
    with pytest.raises(Stopping):
        store.get("a")
    left = [one for one in set(threading.enumerate()) - before if one.name.startswith("huffleraft")]
    for thread in left:
        thread.join(20.0)  # on a busy machine it may not have exited yet
    assert not [one for one in left if one.is_alive()]


def test_an_exception_of_the_body_leaves_the_block_unwrapped() -> None:
    with pytest.raises(ZeroDivisionError), RaftStore.open(MemoryDisk(), listen=None):
        raise ZeroDivisionError


def test_a_disk_failure_is_raised_to_the_writer_and_when_the_block_exits() -> None:
    disk = MemoryDisk()
    errors: list[BaseException] = []

    def use() -> None:
        with RaftStore.open(disk, listen=None) as store:
            store.set("a", b"1")
            disk.failure = "it burns"
            try:
                store.set("a", b"2")
            except Exception as error:  # noqa: BLE001  # checked below
                errors.append(error)

    with pytest.raises(StorageFailed, match="it burns"):
        use()
    assert [getattr(error, "definite", None) for error in errors] == [False]
