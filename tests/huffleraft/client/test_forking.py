"""A client that was made before a process forked, as servers do that load first and fork then."""

import os

from huffleraft import RaftStore, SyncClient
from huffleraft.store.memory import MemoryDisk
from tests.huffleraft.store.test_fork_safety import forked


def test_a_forked_child_writes_under_no_session_of_its_parents() -> None:
    """Under the same number the second of two writes would count as the first, sent again."""
    with RaftStore.open(MemoryDisk()) as store, SyncClient(store.address) as client:
        client.set("before", b"")
        os.waitpid(forked(lambda: client.set("by the child", b"")), 0)
        client.set("by the parent", b"")
        assert store.get("by the child")
        assert store.get("by the parent")


def test_a_forked_child_asks_by_connections_of_its_own() -> None:
    """By its parent's, each would hear answers to what the other asked."""
    asked, told = os.pipe()
    with os.fdopen(asked, "rb") as ports, RaftStore.open(MemoryDisk()) as store:
        with SyncClient(store.address) as client:

            def tell_port() -> None:
                client.get("k")
                (idle,) = client._http._idle._idle.values()
                os.write(told, b"%d\n" % idle[0]._socket.getsockname()[1])

            tell_port()
            os.waitpid(forked(tell_port), 0)
            tell_port()
            os.close(told)
        first, childs, again = ports.read().split()
    assert first == again != childs
