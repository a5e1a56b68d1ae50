"""Count the faults that reached each role and each link, and name those that none reached.

Nodes of one role run the same code, so links are counted by the roles at their ends.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence

from jepsen_lite.machine.proxy.links import CLIENTS, Link, ProxyReport
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.outcome.gaps import Gap, GapCode
from jepsen_lite.target import Role


def between_roles(link: Link, roles: Mapping[str, Role]) -> Link:
    """Return the link between the roles at the ends of *link*. Without roles, nodes are alike."""

    def role(end: str) -> str:
        return end if end == CLIENTS else roles[end].name if end in roles else "nodes"

    return Link(role(link.source), role(link.target))


def carries_load(link: Link, roles: Mapping[str, Role]) -> bool:
    """Return False for a link that only the target's own methods use, such as `ready`."""
    ends = {link.source, link.target}
    return CLIENTS not in ends or all(roles[end].clients for end in ends & roles.keys())


def faults_by_role(faults: Iterable[FaultRecord], roles: Mapping[str, Role]) -> dict[str, int]:
    """Return how many of *faults* had an effect on a started node of each role."""
    counts = Counter(name for fault in faults for name in _roles_hit(fault, roles))
    return {role.name: counts[role.name] for role in roles.values()}


def missed_roles(faults: Sequence[FaultRecord], roles: Mapping[str, Role]) -> Iterator[Gap]:
    """Yield a gap for each role that no fault reached, or that a kind hit only as it started."""
    hit = {(fault.kind, name) for fault in faults for name in _roles_hit(fault, roles)}
    early = {(one.kind, name) for one in faults for name in _names(one.bit.unstarted or (), roles)}
    for kind, name in sorted(early - hit):
        reason = "the fault hit only nodes that had not started"
        remedy = "define ready(), and in a schedule, put recover before the fault"
        yield Gap(GapCode.OUT_OF_REACH, f"{kind} of {name}", reason, remedy)
    aimed = _names((node for fault in faults for node in fault.target), roles)
    for name, count in faults_by_role(faults, roles).items():
        if not count and name in aimed:
            yield Gap(GapCode.OUT_OF_REACH, f"the role {name}", "no fault had an effect on it")
        elif not count:
            yield Gap(GapCode.NOT_SELECTED, f"the role {name}", "no fault was aimed at it")


def missed_links(
    faults: Sequence[FaultRecord], roles: Mapping[str, Role], report: ProxyReport, size: int
) -> Iterator[Gap]:
    """Yield a gap for each used link on which a fault of single messages hit none.

    For a link between nodes, the gap only informs if the fault hit other such links, because some
    are used only at a start or in a failover.
    """
    used = (one.link for one in report.links if one.bytes_passed)
    peers = {
        between_roles(link, roles) for link in used if CLIENTS not in {link.source, link.target}
    }
    aims: dict[str, set[Link]] = {}
    hits: dict[str, set[Link]] = {}
    for record in faults:
        if record.fault and record.bit.links_hit is not None:
            aims.setdefault(record.kind, set(peers)).update(
                between_roles(link, roles)
                for link in record.fault.affected_links
                if report.of(link).bytes_passed and carries_load(link, roles)
            )
            hits.setdefault(record.kind, set()).update(
                between_roles(link, roles) for link in record.bit.links_hit
            )
    for kind, hit in hits.items():
        if not peers and size > 1:
            reason = GapCode.NO_PEER_TRAFFIC.meaning
            yield Gap(GapCode.NOT_APPLICABLE, f"{kind} between nodes", reason)
        for link in sorted(aims[kind] - hit):
            is_minor = link in peers and not peers.isdisjoint(hit)
            yield Gap(
                GapCode.NOT_APPLICABLE if is_minor else GapCode.NOT_REACHED,
                f"{kind} from {link.source} to {link.target}",
                "the link was idle during the fault",
            )


def _roles_hit(fault: FaultRecord, roles: Mapping[str, Role]) -> set[str]:
    nodes = set(fault.target)
    if (links := fault.bit.links_hit) is not None:
        nodes = {end for link in links for end in (link.source, link.target)}
    return _names(nodes.difference(fault.bit.unstarted or ()), roles) if fault.did_bite else set()


def _names(nodes: Iterable[str], roles: Mapping[str, Role]) -> set[str]:
    return {roles[node].name for node in nodes if node in roles}
