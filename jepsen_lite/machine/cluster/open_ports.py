"""Which ports the nodes listen on, behind the proxy. Clients that roam would hide a closed one."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from contextlib import ExitStack, closing, suppress
from pathlib import Path

from jepsen_lite.machine.cluster.process_state import ProcessStat
from jepsen_lite.machine.proxy.listeners import find_listener
from jepsen_lite.machine.proxy.sock_diag import SocketTable
from jepsen_lite.target import Node


def open_ports(nodes: Iterable[Node]) -> set[tuple[str, str]]:
    """Return the names of the node and the port, for each proxied port with a server behind it."""
    with ExitStack() as stack:
        sockets = None
        with suppress(OSError):
            sockets = stack.enter_context(closing(SocketTable()))
        return {
            (node.name, name)
            for node in nodes
            for name, port in node.listen.items()
            if port != node.public[name] and find_listener(port, sockets)
        }


def bound_ports(node: Node, processes: Callable[[], Sequence[ProcessStat]]) -> set[int]:
    """Return the ports that the *processes* of *node* have bound, on either kind of network."""
    found = {node.listen[name] for _, name in open_ports([node])}
    direct = {port for name, port in node.listen.items() if port == node.public[name]}
    for process in processes()[:1] if direct else ():
        for table, bound in (("tcp", "0A"), ("tcp6", "0A"), ("udp", "07"), ("udp6", "07")):
            with suppress(OSError):
                lines = Path(f"/proc/{process.pid}/net/{table}").read_text("ascii").splitlines()
                rows = map(str.split, lines)
                found |= direct & {int(row[1][-4:], 16) for row in rows if row[3] == bound}
    return found


def closed_ports(before: set[tuple[str, str]], after: set[tuple[str, str]]) -> set[tuple[str, str]]:
    """Return the ports that were open *before* but not *after*.

    A port may move to another node, because some are open only on the leader.
    """
    fewer = Counter(port for _, port in before) - Counter(port for _, port in after)
    return {(node, port) for node, port in before - after if port in fewer}


def not_reopened(before: set[tuple[str, str]], after: set[tuple[str, str]]) -> str:
    """Name the `closed_ports`, or return ""."""
    closed = sorted(closed_ports(before, after))
    return "; ".join(f"{node} no longer listens on its {port} port" for node, port in closed)
