"""Makes this process run out of threads or file descriptors."""

import os
import resource
import threading
from contextlib import contextmanager, suppress


def forbid_threads(monkeypatch, *, after=0):
    """Let only *after* more threads start. A real limit would not apply to root."""
    start, allowed = threading.Thread.start, iter(range(after))

    def limited(thread):
        if next(allowed, None) is None:
            raise RuntimeError("can't start new thread")
        start(thread)

    monkeypatch.setattr(threading.Thread, "start", limited)


@contextmanager
def no_descriptors():
    """Use up all file descriptors for the duration of the block."""
    limits, held = resource.getrlimit(resource.RLIMIT_NOFILE), []
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(map(int, os.listdir("/dev/fd"))), limits[1]))  # noqa: PTH208
    try:
        with suppress(OSError):
            while True:
                held.append(os.open(os.devnull, os.O_RDONLY))
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
        for descriptor in held:
            os.close(descriptor)
