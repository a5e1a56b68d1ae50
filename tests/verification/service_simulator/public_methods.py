"""Counts the calls that the simulator itself makes to the public methods of nodes and clients."""

import sys
from functools import wraps
from inspect import isfunction

from huffleraft import Client, RaftMachine, RaftStore, SyncClient
from huffleraft.client.locking.async_lock import Lock
from huffleraft.raftstore.leadership import Leadership

METHODS = {
    f"{kind.__name__}.{name}": (kind, name)
    for kind in (Client, SyncClient, RaftStore, RaftMachine, Lock, Leadership)
    for name in dir(kind)
    if not name.startswith("_")
    and isfunction(method := getattr(kind, name))
    and method.__name__ == name  # the others are aliases
}


def count_calls(counts):
    for label, (kind, name) in METHODS.items():
        setattr(kind, name, _counting(getattr(kind, name), counts, f"method: {label}"))


def _counting(method, counts, label):
    @wraps(method)
    def counted(*arguments, **options):
        counts[label] += sys._getframe(1).f_globals["__name__"].startswith(__package__)
        return method(*arguments, **options)

    return counted
