"""Argument validation, shared by the clients and the embedded nodes.

The functions here check types and ranges. They raise TypeError or ValueError, so that an invalid
argument is never sent to the cluster.
"""

from __future__ import annotations

from typing import Any, Final

import msgspec

from huffleraft.node.kv.limits import check_watched
from huffleraft.node.kv.transactions import Lease, Transaction, check_transaction
from huffleraft.node.machine.format import Index

_BINARY: Final = (bytes, bytearray, memoryview)


def check_argument(name: str, value: object, kind: Any) -> None:
    """Check the argument called *name* against the type *kind*.

    Raise TypeError if *value* has the wrong type, and ValueError if it is out of range.
    """
    try:
        msgspec.convert(value, kind, builtin_types=_BINARY)
    except msgspec.ValidationError as error:
        # msgspec raises ValidationError both for a wrong type and for a value that is out of range.
        # Its message contains "got" only for a wrong type.
        failure = TypeError if ", got `" in str(error) else ValueError
        raise failure(f"the argument {name!r} is not valid: {error}") from None


def check_steps(transaction: Transaction) -> None:
    """Run `check_transaction`, then check the type and range of every field in *transaction*."""
    check_transaction(transaction)
    fields = msgspec.to_builtins(transaction, builtin_types=_BINARY)
    check_argument("transaction", fields, Transaction)


def check_page(prefix: str, after: str, limit: int) -> None:
    """Check the types of the arguments of `page`."""
    check_argument("prefix", prefix, str)
    check_argument("after", after, str)
    check_argument("limit", limit, int)


def check_lease(lease: int) -> None:
    """Check that *lease* is a valid lease id."""
    check_argument("lease", lease, Lease)
    if lease == 0:
        raise ValueError("0 is not a lease id")


def check_watch(key: str | None, prefix: str, after: int | None) -> None:
    """Check the arguments of `watch` and `changes`.

    Raise BadRequest if both *key* and *prefix* are given.
    """
    check_argument("key", key, str | None)
    check_argument("prefix", prefix, str)
    check_argument("after", after, Index | None)
    check_watched(key, prefix)
