"""The `proxied` check: every connection between nodes went through the fault-injecting proxy.

A connection that bypassed the proxy could not be cut, so the fault journal would overstate the
faults. That is a bug in the test harness and not in the system under test, so the verdict is
unknown, never false.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from jepsen_lite.machine.proxy.links import PeerConnection
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.outcome.verdict import Check, Verdict, check_with_gaps, listed
from jepsen_lite.targets.huffleraft.run_checks.run_data import RunData

NAME = "proxied"

_CONNECTION: Final = re.compile(
    r"^\S+ INFO \S+ (?:connection from|hears) (\S+)(?:,| in its) boot (\d+)(?:,| from) port (\d+)$",
    re.MULTILINE,
)
"""Matches the line that a node logs when a peer connects. It also matches the older wording."""


def check_proxied(run: RunData) -> Check:
    """Compare the peer connections that nodes saw with those that the proxy made."""
    if run.proxy is None:
        return Check(NAME, Verdict.UNKNOWN, "the proxy wrote no report")
    made = set(run.proxy.peer_connections)
    seen = list(_seen(run))
    bypassing = [
        f"{one.source} (boot {one.boot}) connected to {one.target} from port {one.port}, "
        "bypassing the proxy"
        for one in seen
        if one not in made
    ]
    details = {"peer_connections": len(seen), "strange": bypassing[:100]}
    if bypassing:
        gap = Gap(GapCode.BYPASSED, "partitions", listed(bypassing), "report this as a bug")
        return check_with_gaps(NAME, [gap], details=details)
    if not seen and len(run.ending.nodes) > 1:
        message = "no node logged a peer connection"
        return Check(NAME, Verdict.UNKNOWN, message, details)
    message = f"all {len(seen)} peer connections that nodes logged went through the proxy"
    return Check(NAME, Verdict.TRUE, message, details)


def _seen(run: RunData) -> Iterator[PeerConnection]:
    """Yield the incoming peer connections that appear in the nodes' logs."""
    for node, log in run.logs().items():
        for peer, boot, port in _CONNECTION.findall(log):
            yield PeerConnection(peer, int(boot), node, int(port))
