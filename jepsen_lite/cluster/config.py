"""What a cluster under test is: how many nodes, how impatient, with which bug planted in it."""

from __future__ import annotations

import math
import sys
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from huffleraft.runtime.timers import BoottimeClock
from jepsen_lite.cluster.status import HASH_EVERY
from jepsen_lite.replicated_class.observed import served_name

TRACE = "trace.jsonl"
RATE_MAX = 300.0
"""More would take the processors from the nodes that elections need."""
NODES_MAX = 9
"""More real processes than this measure the machine rather than the protocol."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ClusterConfig:
    """A cluster of *size* nodes, n1 to nN.  Times are short, so that a run sees many elections.

    *plant* names one of `jepsen_lite.planted_bugs`.  *program* replaces the command before `serve`.
    *serve_arguments* stand behind all others.
    """

    size: int = 5
    cluster: str = "jepsen-lite"
    heartbeat_ms: int = 60
    election_ms: tuple[int, int] = (400, 800)
    request_timeout: float = 0.6
    snapshot_entries: int = 500
    trailing_entries: int = 50
    """Few, so that a node that was away for a while comes back by a snapshot."""
    lease_reads: bool = BoottimeClock.runs_in_sleep
    replicated_class: str | None = None
    """MODULE:CLASS of what the nodes replicate, and clients call; None: keys and values."""
    plant: str | None = None
    program: tuple[str, ...] | None = None
    serve_arguments: tuple[str, ...] = ()
    hash_every: int | None = HASH_EVERY
    """Every so many polls also ask for the hash of the state; None: only at the end.

    A hash makes the node write its rows: a planted bug that writes late would be hit by the poll.
    """
    trace: bool = False
    """Whether each node writes down its steps, beside its data."""
    tls: bool = False
    """Whether all speak TLS, and have to prove who they are."""
    start_seconds: float = 120.0
    """How long a node may take from its start to its `ready` line; an end is noticed at once."""
    slowness: float = 1.0
    """How many times longer everything takes here than on a machine that the times suit."""
    rate: float = RATE_MAX
    """Operations a second that clients ask for, all together."""

    def __post_init__(self) -> None:
        if not 1 <= self.size <= NODES_MAX:
            raise ValueError(f"a cluster of {self.size} nodes; expected 1 to {NODES_MAX}")
        least, most = self.election_ms
        if not 0 < self.heartbeat_ms < least <= most:
            raise ValueError(
                f"a heartbeat of {self.heartbeat_ms} ms and elections after {least} to {most} ms; "
                "expected a heartbeat well below the lower bound, and that not above the upper"
            )
        if self.plant is not None and self.program is not None:
            raise ValueError(
                "a planted bug and a program; bugs are planted in the product's own program"
            )

    def suited(self, slowness: float, rate: float) -> ClusterConfig:
        """The same for a slow machine: nodes are more patient, and clients ask less often.

        The log that is kept covers as long a time as before, so that as many nodes come back by a
        snapshot.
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
        """The node ids, in order."""
        return tuple(f"n{number}" for number in range(1, self.size + 1))

    @property
    def election_timeout(self) -> float:
        """The longest election timeout, in seconds."""
        return self.election_ms[1] / 1000

    def command(self, node: str, address: str, data_dir: Path, beginning: str) -> tuple[str, ...]:
        """The command line that starts *node* the first time and every other time.

        *beginning* is the option that says what becomes of an empty directory: `founding` or
        `joining`.
        """
        least, most = self.election_ms
        return (
            *self._program(),
            "serve",
            f"--id={node}",
            "--listen=127.0.0.1:0",
            f"--advertise={address}",
            f"--data-dir={data_dir}",
            f"--cluster={self.cluster}",
            beginning,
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
            return (sys.executable, "-m", "jepsen_lite.planted_bugs", self.plant, "--")
        return (sys.executable, "-m", "huffleraft")


def founding(founders: Mapping[str, str]) -> str:
    """The option of a node that founds the cluster with the others of *founders*."""
    return "--bootstrap=" + ",".join(f"{name}={where}" for name, where in founders.items())


def joining(seeds: Iterable[str]) -> str:
    """The option of a newcomer that asks the members at *seeds* to be let in."""
    return "--join=" + ",".join(seeds)
