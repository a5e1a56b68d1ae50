"""Ctrl-C can arrive at any point of a request, and must not block the client's later requests."""

import gc
import sys
from contextlib import suppress
from itertools import count

import pytest

from huffleraft import RaftStore, SyncClient
from huffleraft.node.store.memory import MemoryDisk


def get_with_interrupt(client, at):
    """Raise KeyboardInterrupt when built-in call number *at* returns. Return whether it did."""
    calls = count()

    def interrupt(_frame, event, function):
        # Newer Pythons report this call too, but handle no signal before the `with` block begins.
        if event == "c_return" and function.__name__ != "__enter__" and next(calls) == at:
            raise KeyboardInterrupt

    with suppress(KeyboardInterrupt):
        gc.disable()  # a finalizer would discard the interrupt
        sys.setprofile(interrupt)
        try:
            client.get("key")
        finally:
            sys.setprofile(None)
            gc.enable()
        return False
    return True


@pytest.mark.long
@pytest.mark.filterwarnings("ignore:unclosed <socket:ResourceWarning")
def test_the_client_works_after_an_interrupt_at_any_point():
    with RaftStore.open(MemoryDisk(), listen="127.0.0.1:0", create=True) as store:
        store.set("key", b"value")
        for at in count():
            with SyncClient(store.address) as client:
                client.get("key")  # which opens the connection
                was_interrupted = get_with_interrupt(client, at)
                assert client.get("key").value == b"value"
            if not was_interrupted:
                break
    gc.collect()  # closes the sockets that an interrupt left behind
    assert at > 20
