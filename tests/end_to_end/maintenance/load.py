"""Threads that keep using a blocking node or client, and check every result."""

import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from huffleraft.raftstore import Put

TTL = 30
"""Long enough for a busy machine. The simulated searches use the TTL of the manual's promise."""


@contextmanager
def under_load(api, name):
    """Write, read, watch, renew a lease and hold a lock during the block. Raise any error."""
    done = threading.Event()

    def write(key):
        number = 0
        while not done.wait(0.005):
            number += 1
            assert api.add(key) == number
            if number % 10 == 0:
                assert int(api.get(key).value) == number
                assert api.renew(lease)
        return number

    def watch():
        seen = dict.fromkeys(keys, 0)
        for change in changes:
            for one in change.keys:
                if one.key not in seen:
                    return list(seen.values())
                seen[one.key] += 1
                assert int(one.value) == seen[one.key]
        return None

    keys = [f"{name}/{number}" for number in range(3)]
    lease = api.transact(Put(f"lease/{name}", b"", ttl=TTL)).steps[0].lease
    changes = api.watch(prefix=f"{name}/")
    threads = ThreadPoolExecutor(len(keys) + 1)
    with api.lock(f"lock/{name}", ttl=TTL) as lock:
        watcher, writers = threads.submit(watch), [threads.submit(write, key) for key in keys]
        try:
            yield
        finally:
            done.set()
            threads.shutdown(wait=False)  # after a failure, the watch runs until *api* closes
        written = [writer.result() for writer in writers]
        lock.transact(Put(f"{name}/last", b""))
        assert watcher.result() == written
