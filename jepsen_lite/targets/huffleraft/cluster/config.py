"""The configuration of a cluster under test, and the command lines that start its nodes."""

from __future__ import annotations

import math
import sys
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from huffleraft.node.runtime.clock import BoottimeClock
from jepsen_lite.plan import CrashModel
from jepsen_lite.targets.huffleraft.cluster.status import HASH_EVERY
from jepsen_lite.targets.huffleraft.replicated_class.observed import served_name

TRACE = "trace.jsonl"
RATE_MAX = 300.0
"""The maximum number of client operations per second.

A higher rate would leave the nodes too little CPU time to hold elections.
"""
NODES_MAX = 9
"""The maximum cluster size. More processes would overload the host."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterConfig:
    """The settings of a cluster of *size* nodes, which are named n1, n2 and so on.

    The default timeouts are short, so that a run includes many elections.

    - *plant* names a bug from `jepsen_lite.targets.huffleraft.planted_bugs`.
    - *program* replaces everything before the word `serve` in a node's command line.
    - *serve_arguments* are appended to that command line.
    """

    size: int = 5
    cluster: str = "jepsen-lite"
    heartbeat_ms: int = 60
    election_ms: tuple[int, int] = (400, 800)
    request_timeout: float = 0.6
    snapshot_entries: int = 500
    trailing_entries: int = 50
    """How many log entries a node keeps after compaction.

    The number is small so that a lagging node soon needs a snapshot.
    """
    lease_reads: bool = BoottimeClock.runs_in_sleep
    replicated_class: str | None = None
    """The class that nodes replicate, as MODULE:CLASS, or None for the key-value store."""
    plant: str | None = None
    program: tuple[str, ...] | None = None
    serve_arguments: tuple[str, ...] = ()
    hash_every: int | None = HASH_EVERY
    """How often status polls also request the state hash: 10 means every tenth poll.

    If this is None, only the final poll requests the hash. Use None with a planted bug that delays
    writes to storage. Computing the hash makes a node flush its state to storage, and the flush
    would interfere with that bug.
    """
    trace: bool = False
    """Whether each node records its steps in a trace file next to its data directory."""
    tls: bool = False
    """Whether nodes and clients use TLS and must authenticate."""
    crash_model: CrashModel | None = None
    """The model of the disks that can lose power, or None to keep the data in real directories."""
    clock_jumps: bool = False
    """Whether each node gets a wall clock of its own, which a fault can change."""
    start_seconds: float = 120.0
    """How long a starting node may take to print its `ready` line.

    If the node exits instead, startup fails immediately.
    """
    slowness: float = 1.0
    """The factor by which timeouts are stretched because the host is slow. See `Host`."""
    rate: float = RATE_MAX
    """The total number of operations per second that the clients send."""

    def __post_init__(self) -> None:
        if not 1 <= self.size <= NODES_MAX:
            raise ValueError(f"a cluster must have 1 to {NODES_MAX} nodes, not {self.size}")
        least, most = self.election_ms
        if not 0 < self.heartbeat_ms < least <= most:
            raise ValueError(
                f"invalid heartbeat of {self.heartbeat_ms} ms or election timeout of {least} to "
                f"{most} ms: expected 0 < heartbeat < minimum timeout <= maximum timeout"
            )
        if self.plant is not None and self.program is not None:
            raise ValueError("a planted bug cannot be combined with a custom program")

    def suited(self, slowness: float, rate: float) -> ClusterConfig:
        """Return a copy of this configuration that is adjusted for a slow host.

        The copy multiplies the timeouts by *slowness* and caps the operation rate at *rate*. It
        also scales the snapshot thresholds in proportion to the number of writes per election
        timeout. A lagging node therefore needs a snapshot just as often as on a fast host.
        """
        least, most = self.election_ms
        rate = min(rate, self.rate)
        load = rate / self.rate
        return replace(
            self,
            slowness=slowness,
            heartbeat_ms=round(self.heartbeat_ms * slowness),
            election_ms=(round(least * slowness), round(most * slowness)),
            request_timeout=round(self.request_timeout * slowness, 3),
            rate=rate,
            snapshot_entries=math.ceil(self.snapshot_entries * load * slowness),
            trailing_entries=math.ceil(self.trailing_entries * load * slowness),
        )

    @property
    def nodes(self) -> tuple[str, ...]:
        """The IDs of the initial members, in order."""
        return tuple(f"n{number}" for number in range(1, self.size + 1))

    @property
    def election_timeout(self) -> float:
        """The longest election timeout, in seconds."""
        return self.election_ms[1] / 1000

    def command(
        self,
        node: str,
        address: str,
        data_dir: Path,
        beginning: Sequence[str],
        listen: str = "127.0.0.1:0",
    ) -> tuple[str, ...]:
        """Return the command line that starts or restarts *node*.

        *beginning* has the options that determine what the node does if its data directory is
        empty. The functions `founding` and `joining` build them.
        """
        least, most = self.election_ms
        return (
            *self._program(),
            "serve",
            f"--id={node}",
            f"--listen={listen}",
            *(() if listen.startswith("127.") else ("--insecure",)),  # in a network namespace
            f"--advertise={address}",
            f"--data-dir={data_dir}",
            f"--cluster={self.cluster}",
            *beginning,
            f"--heartbeat-ms={self.heartbeat_ms}",
            f"--election-ms={least}-{most}",
            f"--request-timeout={self.request_timeout}",
            f"--snapshot-entries={self.snapshot_entries}",
            f"--trailing-entries={self.trailing_entries}",
            *((f"--verify-interval={self.election_timeout}",) if self.program is None else ()),
            *(("--lease-reads",) if self.lease_reads else ()),
            *((f"--trace={data_dir.parent / TRACE}",) if self.trace else ()),
            *(
                (f"--machine={served_name(self.replicated_class)}",)
                if self.replicated_class
                else ()
            ),
            *self.serve_arguments,
        )

    def _program(self) -> tuple[str, ...]:
        if self.program is not None:
            return self.program
        if self.plant is not None:
            return (
                sys.executable,
                "-m",
                "jepsen_lite.targets.huffleraft.planted_bugs",
                self.plant,
                "--",
            )
        return (sys.executable, "-m", "huffleraft")


def founding(members: Mapping[str, str]) -> tuple[str, ...]:
    """Return the options of the initial *members*, a map from node ID to address."""
    listed = "--bootstrap=" + ",".join(f"{name}={where}" for name, where in members.items())
    return (listed, "--create") if len(members) == 1 else (listed,)


def joining(seeds: Iterable[str]) -> tuple[str, ...]:
    """Return the `--join` option for a new node. *seeds* are the addresses of current members."""
    return ("--join=" + ",".join(seeds),)
