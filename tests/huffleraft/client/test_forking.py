"""A client that was created before a fork, as in servers that load the application first."""

import os

from huffleraft import RaftStore, SyncClient
from huffleraft.node.store.memory import MemoryDisk
from tests.huffleraft.node.store.test_fork_safety import forked


def test_a_forked_child_does_not_use_its_parents_sessions() -> None:
    """With the same sequence number, the second write would count as a repeat of the first."""
    with (
        RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store,
        SyncClient(store.address) as client,
    ):
        client.set("before", b"")
        os.waitpid(forked(lambda: client.set("by the child", b"")), 0)
        client.set("by the parent", b"")
        assert store.get("by the child")
        assert store.get("by the parent")


def test_a_forked_child_opens_its_own_connections() -> None:
    """On a shared connection, each process could receive the other's responses."""
    read_end, write_end = os.pipe()
    with (
        os.fdopen(read_end, "rb") as ports,
        RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store,
    ):
        with SyncClient(store.address) as client:

            def report_port() -> None:
                client.get("k")
                (idle,) = client._http._idle._idle.values()
                os.write(write_end, b"%d\n" % idle[0].connection._socket.getsockname()[1])

            report_port()
            os.waitpid(forked(report_port), 0)
            report_port()
            os.close(write_end)
        first, childs, again = ports.read().split()
    assert first == again != childs
