"""The measurements of what a fault did.

A fault can have no effect at all, for example if it cuts an idle link or pauses a process that has
already exited. Surviving such a fault proves nothing.
"""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from jepsen_lite.machine.disks.values import FlippedBit, Losses
from jepsen_lite.machine.proxy.links import Link, ProxyReport
from jepsen_lite.outcome.gaps import Gap


class FaultEffect(msgspec.Struct, frozen=True, omit_defaults=True):
    """The measured effect of a fault. Fields that do not apply to its kind are None.

    - `bytes_held` and `bytes_delayed` count the traffic that the proxy held back or delayed.
    - `packets_dropped` counts the packets or messages that the network dropped.
    - `gone` maps each node that exited to its exit code.
    - `stood_still` lists the paused nodes that the kernel reported as stopped.
    - `new_leader` is the node that became leader, and `new_term` is its term. `after_ms` is the
      time from the start of the fault until the new leader was first seen. `old_term` is the
      highest term that had a leader before the fault.
    - `handed_to` is the new leader named in the response to a leadership transfer.
    - `behind` lists the nodes that needed a snapshot when they were reconnected.
    - `removed` and `joined` are the nodes that a membership change removed and added. `voters`
      lists the voters after the change, as reported by a majority of them.
    - `meanwhile` lists the kinds of partition that were active when the removal was requested.
    - `description` is the evidence for a custom fault, or the reason why a fault failed.
    - `failover` is whether the system went on without the target, for a fault that waited for that.
    - `failover_ms` is how long a failover took, if the fault is a cut or a pause and caused one.
    - `kept_failing` is true if there was none, although it had the full time and no other fault.
    - `doubt` says why such a wait proved neither that nor a failover.
    - `served` is whether a write succeeded in the second half of a fault that left a quorum.
    - `kept_answering` lists the killed or paused nodes whose servers were evidently still running.
    - `off_ns` is when the power went off, which is after `begin_ns` if syncs were held first.
    - `losses` maps each node that lost power to what it had not synced and lost.
    - `disk_writes` maps each node that lost power to the number of its writes in the run so far.
    - `disk_calls` counts the calls that a troubled disk failed or delayed.
    - `flipped` is the bit that was flipped.
    - `clock_readings` maps each node whose clock jumped to 1 if its server was seen reading
      the changed clock, and otherwise to 0. The first reading ends the count.
    - `messages_lost` and `messages_late` count the single messages that the network hit.
    - `kept_down` lists the killed nodes that were not restarted when the fault ended.
    - `interrupted` lists the nodes that were waiting for a held sync when the power went off.
    - `unstarted` lists the targets that were still starting, on which the fault does not count.
    - `links_hit` lists the links on which single messages were lost or late.
    - `gap` is the reason why no server was seen to notice a clock jump.
    - `election_ns` is how long the fault waited for a new leader before its length began to count.
    - `only_reads` is true if only the workload's readers sent requests, provided that it has any.
    - `writes_missed` counts the writes that were acknowledged while a follower was cut off.
    - `half_open` counts the connections whose callers were not told that their server had died.
    - `exited` lists the nodes that exited by themselves while their dependency was away.
    - `failover_lost` is true if no node took over in two waits, although one did in a like fault.
    """

    bytes_held: int | None = None
    bytes_delayed: int | None = None
    gone: dict[str, int] | None = None
    stood_still: tuple[str, ...] | None = None
    new_leader: str | None = None
    new_term: int | None = None
    old_term: int | None = None
    after_ms: int | None = None
    handed_to: str | None = None
    behind: tuple[str, ...] | None = None
    removed: str | None = None
    joined: str | None = None
    voters: tuple[str, ...] | None = None
    meanwhile: tuple[str, ...] | None = None
    packets_dropped: int | None = None
    description: str | None = None
    failover: bool | None = None
    served: bool | None = None
    kept_answering: tuple[str, ...] | None = None
    off_ns: int | None = None
    losses: dict[str, Losses] | None = None
    disk_writes: dict[str, int] | None = None
    disk_calls: int | None = None
    flipped: FlippedBit | None = None
    clock_readings: dict[str, int] | None = None
    messages_lost: int | None = None
    messages_late: int | None = None
    kept_down: tuple[str, ...] | None = None
    interrupted: tuple[str, ...] | None = None
    gap: Gap | None = None
    unstarted: tuple[str, ...] | None = None
    links_hit: tuple[Link, ...] | None = None
    election_ns: int | None = None
    only_reads: bool | None = None
    writes_missed: int | None = None
    half_open: int | None = None
    exited: tuple[str, ...] | None = None
    failover_lost: bool | None = None
    kept_failing: bool | None = None
    doubt: str | None = None
    failover_ms: int | None = None


def bytes_held(links: Iterable[Link], before: ProxyReport, after: ProxyReport) -> int:
    """Return how many bytes the proxy held back on the cut *links* between two reports."""
    return sum(after.of(link).bytes_held - before.of(link).bytes_held for link in links)


def bytes_delayed(links: Iterable[Link], before: ProxyReport, after: ProxyReport) -> int:
    """Return how many bytes the proxy delayed on *links* between two reports."""
    return sum(after.of(link).bytes_delayed - before.of(link).bytes_delayed for link in links)


def packets_dropped(links: Iterable[Link], before: ProxyReport, after: ProxyReport) -> int:
    """Return how many packets the network dropped on *links* between two reports."""
    return sum(after.of(link).packets_dropped - before.of(link).packets_dropped for link in links)


def messages_hit(links: Iterable[Link], before: ProxyReport, after: ProxyReport) -> int:
    """Return how many messages the network stalled or lost on *links* between two reports."""
    return sum(after.of(link).messages_hit - before.of(link).messages_hit for link in links)
