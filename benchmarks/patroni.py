"""Measure PostgreSQL's failover time under Patroni, with huffleraft and with etcd as the store.

    .venv/bin/python -m benchmarks.patroni
    .venv/bin/python -m benchmarks.patroni --fault store --rounds 3

Two clusters of three PostgreSQL servers run on this machine, set up as in `examples/patroni`. One
uses huffleraft and the other uses etcd, which must be on the PATH. The same fault is injected into
each cluster alternately, so both see the same conditions on the machine. The faults are:

- `primary`: the primary and its Patroni are killed, as if their machine had lost power;
- `store`: the store's leader is killed;
- `cut`: the primary's Patroni is partitioned from the store.

A client keeps inserting rows. The output shows the longest pause between two acknowledged commits,
and the number of acknowledged rows that are missing at the end.
"""

from __future__ import annotations

import json
import os
import shutil
import signal
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path
from urllib.request import urlopen

import click
from rich.console import Console
from rich.progress import track

from benchmarks.commits import Interruption, Writer
from benchmarks.failover_picture import as_svg
from benchmarks.patroni_store import Store, etcd, huffleraft
from examples.patroni.databases import HOST, Database, missing, own_folder, start
from huffleraft.cli.common.option_types import EnumChoice

FORWARD = Path(__file__).with_name("forward.py")

_TIMEOUT = 90.0
"""Seconds to wait for a cluster to recover before the benchmark fails."""

_CALM_SECONDS = 3.0
"""Seconds of undisturbed commits before each fault."""

_STORE_SECONDS = 10.0
"""Seconds to watch commits after the store's leader dies, in case the primary's lease expires."""


class Fault(StrEnum):
    """The faults that can be injected."""

    PRIMARY = "primary"
    STORE = "store"
    CUT = "cut"


@dataclass(frozen=True, slots=True)
class Cluster:
    """Three PostgreSQL servers, the store that their Patronis coordinate through, and a client."""

    store: Store
    databases: Sequence[Database]
    proxies: Sequence[subprocess.Popen[bytes]]
    """For the `cut` fault, one proxy process between each Patroni and the store."""
    writer: Writer

    def inject(self, fault: Fault) -> Interruption:
        """Inject *fault*, then undo it, and return the interruption that the client saw."""
        self.await_healthy()
        time.sleep(_CALM_SECONDS)
        primary = self.find_primary()
        begun = time.monotonic()
        match fault:
            case Fault.PRIMARY:
                for process in self.databases[primary].processes():
                    os.kill(process, signal.SIGKILL)
                begun = time.monotonic()  # commits were still possible until the kill
                self.databases[primary].patroni.wait()
                self._await_commit_elsewhere(primary)
                self.databases[primary].start()
            case Fault.STORE:
                killed = self.store.kill_leader()
                time.sleep(_STORE_SECONDS)
                self.store.start_again(killed)
            case Fault.CUT:
                self.proxies[primary].send_signal(signal.SIGSTOP)
                self._await_commit_elsewhere(primary)
                self.proxies[primary].send_signal(signal.SIGCONT)
        return self.writer.interruption(begun, self.databases[primary].port)

    def find_primary(self) -> int:
        """Return the position of the primary among the databases."""
        return next(n for n, one in enumerate(self.databases) if one.is_primary())

    def await_healthy(self) -> None:
        """Wait until there is a primary with two streaming replicas, one of them synchronous."""
        _await(self._is_healthy, "the databases did not form a healthy cluster")

    def _is_healthy(self) -> bool:
        try:
            with urlopen(f"http://{self.databases[0].api}/cluster", timeout=2) as answer:
                members = json.load(answer)["members"]
        except OSError:
            return False
        roles = sorted((member["role"], member["state"]) for member in members)
        return roles == [
            ("leader", "running"),
            ("replica", "streaming"),
            ("sync_standby", "streaming"),
        ]

    def _await_commit_elsewhere(self, place: int) -> None:
        port = self.databases[place].port
        _await(lambda: self.writer.commits[-1].port != port, "no other database took a commit")


@contextmanager
def cluster(
    start_store: Callable[[Path, int], AbstractContextManager[Store]], first_port: int, fault: Fault
) -> Iterator[Cluster]:
    """Run three databases and a store, set up for *fault*, on ports starting at *first_port*."""
    with ExitStack() as stack:
        folder = stack.enter_context(own_folder())
        store = stack.enter_context(start_store(folder, first_port))
        store.leader()
        servers = ",".join(store.addresses)
        databases, proxies = [], []
        for number in (1, 2, 3):
            settings = {"PATRONI_ETCD3_HOSTS": servers}
            if fault is Fault.CUT:
                port = str(first_port + 30 + number)
                command = [sys.executable, str(FORWARD), port, servers]
                proxies.append(stack.enter_context(start(command, folder / f"proxy{number}.log")))
                stack.callback(proxies[-1].kill)
                settings = {
                    "PATRONI_ETCD3_HOSTS": f"{HOST}:{port}",
                    # Otherwise Patroni reads the member list and bypasses the proxy.
                    "PATRONI_ETCD3_USE_PROXIES": "true",
                }
            databases.append(Database(f"p{number}", folder, first_port + 10 + number, **settings))
            stack.callback(databases[-1].end)
        ports = [database.port for database in databases]
        started = Cluster(store, databases, proxies, Writer(ports))
        started.await_healthy()
        with started.writer:
            yield started


@click.command(context_settings={"show_default": True})
@click.option(
    "--fault", type=EnumChoice(Fault), default=Fault.PRIMARY.value, help="The fault to inject."
)
@click.option(
    "--rounds", type=click.IntRange(min=1), default=5, help="Number of faults per cluster."
)
@click.option(
    "--picture", type=click.Path(path_type=Path), help="Save an SVG chart of the last round here."
)
@click.option("--first-port", type=int, default=7400, help="First of the 100 ports to use.")
def bench(fault: Fault, rounds: int, picture: Path | None, first_port: int) -> None:
    """Inject faults into both clusters alternately, and print the pauses in commits."""
    if sentence := missing():
        raise SystemExit(sentence)
    if shutil.which("etcd") is None:
        raise SystemExit("etcd is missing; install it (Debian: apt install etcd-server)")
    console = Console(stderr=True)
    with ExitStack() as stack:
        clusters = {
            "huffleraft": stack.enter_context(cluster(huffleraft, first_port, fault)),
            "etcd": stack.enter_context(cluster(etcd, first_port + 50, fault)),
        }
        seen: dict[str, list[Interruption]] = {name: [] for name in clusters}
        for _ in track(range(rounds), "rounds", console=console, disable=not console.is_terminal):
            for name, met in clusters.items():
                seen[name].append(met.inject(fault))
                print(f"{name:12} {seen[name][-1].seconds:5.1f} s without a commit", flush=True)
        for name, met in clusters.items():
            met.await_healthy()
            median = statistics.median(one.seconds for one in seen[name])
            print(f"{name:12} {median:5.1f} s median, {met.writer.lost()} commits lost")
        if picture is not None:
            picture.write_text(as_svg({name: last for name, (*_, last) in seen.items()}), "utf-8")


def _await(happened: Callable[[], bool], otherwise: str) -> None:
    deadline = time.monotonic() + _TIMEOUT
    while not happened():
        if time.monotonic() > deadline:
            raise SystemExit(f"{otherwise} within {_TIMEOUT:g} s")
        time.sleep(0.1)


if __name__ == "__main__":
    bench()
