"""The reasons for refusing a transaction, and the message for each reason.

Client sessions store results, so any message in a result becomes replicated state and can never be
reworded. From cluster version 5 on, a refusal therefore stores only an error code (`Fault`) and the
key or lease concerned (`Subject`). The node that responds to the client builds the message from
these.
"""

from __future__ import annotations

from typing import Final

from huffleraft.node.kv import limits
from huffleraft.node.kv.transactions import Fault
from huffleraft.node.machine.format import Record


class Subject(Record, frozen=True):
    """The key or lease that caused a transaction to be refused."""

    key: str = ""
    """The key that caused the refusal.

    If the fault is "forbidden", this is instead the key prefix that the caller is restricted to.
    """
    lease: int = 0


class CannotRun(Exception):  # noqa: N818  # no Error suffix: it is caught and becomes a result
    """Raised when a step cannot run. The whole transaction is then refused."""

    def __init__(self, fault: Fault, key: str = "", lease: int = 0) -> None:
        super().__init__(fault)
        self.fault: Fault = fault
        self.subject = Subject(key, lease)


def explain(fault: Fault, subject: Subject) -> str:
    """Return the human-readable message for a refused transaction."""
    match fault:
        case "too-much":
            return (
                f"a step covers more than {limits.RANGE_KEYS_MAX:,} keys or "
                f"{limits.RANGE_KEY_BYTES_MAX >> 20} MiB of key names; or all steps cover more "
                f"than {limits.TRANSACTION_KEYS_MAX:,} keys, "
                f"{limits.TRANSACTION_VALUE_BYTES_MAX >> 20} MiB of values, or "
                f"{limits.TRANSACTION_KEPT_BYTES_MAX >> 20} MiB of key names and kept values; "
                "or the answer would exceed "
                f"{limits.READ_BYTES_MAX >> 20} MiB; use fewer or narrower ranges, or read them "
                "page by page"
            )
        case "key-missing":
            return f"{subject.key!r} does not exist, so it has no value or lease to keep"
        case "key-locked":
            return (
                f"{subject.key!r} is the key of a held lock, and will be deleted when that is "
                "released; use another key, or delete this one to break the lock"
            )
        case "not-a-number":
            return f"{subject.key!r} does not hold a decimal number, or the sum exceeds 63 bits"
        case "lease-unknown":
            return f"lease {subject.lease} does not exist or has expired"
        case "lease-taken" if subject.key:
            return f"lease {subject.lease} has been used for a lock already; grant a new one"
        case "lease-taken":
            return f"lease {subject.lease} exists already; omit the id to get a free one"
        case "forbidden":
            return f"lease {subject.lease} has keys outside the prefix {subject.key!r}"


# These messages are part of the replicated state, so they must not be reworded. Replaying an old
# log would otherwise give a different state hash.
_LEVEL_4: Final[dict[Fault, str]] = {
    "too-much": "a step concerns more than 10,000 keys, or would answer more than 1 MiB",
    "key-missing": "{key!r} is not there, so nothing of it can stay",
    "not-a-number": "{key!r} would hold no decimal number of 63 bits",
    "lease-unknown": "there is no lease {lease}, or it is over",
    "lease-taken": "there is a lease {lease} already; let its number be drawn",
    "forbidden": "lease {lease} has keys that do not begin with {key!r}",
}


def level_4_sentence(fault: Fault, subject: Subject) -> str:
    """Return the message that is stored in a refused transaction's result at cluster version 4."""
    return _LEVEL_4[fault].format(key=subject.key, lease=subject.lease)
