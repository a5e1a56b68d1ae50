"""Checks that the recordings agree: each message that a node received was reported as sent.

A host reports a message before it leaves, so this holds even if its process is killed. The messages
are not counted, because the network may duplicate them.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator

from huffleraft import core
from huffleraft.conformance.records import Sent, digest_message
from huffleraft.conformance.report import Moment


class Traffic:
    """The messages that each node sent, according to its own files and to those of its peers."""

    def __init__(self) -> None:
        self._sent: defaultdict[core.NodeId, set[bytes]] = defaultdict(set)
        self._received: defaultdict[core.NodeId, dict[bytes, Moment]] = defaultdict(dict)

    def sent(self, sent: Sent, moment: Moment) -> None:
        """Note that a host reported a message as sent."""
        self._sent[moment.node].add(_key(sent.name, sent.digest))

    def received(self, message: core.Message, moment: Moment) -> None:
        """Note that a server was given *message*."""
        key = _key(type(message).__name__, digest_message(message))
        self._received[message.source].setdefault(key, moment)

    def explain_gaps(self) -> Iterator[str]:
        """Yield a sentence for each node that reported some of its messages, but not all."""
        for node, sent in self._sent.items():
            if lacking := [at for key, at in self._received[node].items() if key not in sent]:
                yield (
                    f"the recording of node {node} lacks messages that its peers received from it "
                    f"({len(lacking):,} in all, such as {lacking[0].file}, record "
                    f"{lacking[0].record}); copy every file whole once all nodes have stopped, "
                    "report every message as sent, and deliver messages unchanged."
                )


def _key(name: str, digest: bytes) -> bytes:
    """Identify a message. A host may stream a newer snapshot than the one that it reported."""
    return name.encode() if name == core.InstallSnapshotRequest.__name__ else digest
