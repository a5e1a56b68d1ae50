"""The runs behind docs/jepsen-lite/known-anomalies.md, and the outcome that each must have."""

from pathlib import Path
from typing import NamedTuple

OLD_PYSYNCOBJ = Path("build/pysyncobj-0.3.15")
NEW_PYSYNCOBJ = Path("build/pysyncobj-current")
LIBRARIES = {OLD_PYSYNCOBJ: "pysyncobj==0.3.15", NEW_PYSYNCOBJ: "pysyncobj"}
"""The requirement to install into each folder."""


class Case(NamedTuple):
    """A system to test, its command-line arguments, and the expected outcome.

    *seeds* is the number of runs. *finds* lists kinds of anomaly. If it is empty, every run must
    pass. Otherwise every run must find one of those anomalies, or at least one run if *once* is
    true.
    """

    name: str
    target: str
    arguments: str
    finds: tuple[str, ...] = ()
    seeds: int = 1
    once: bool = False

    def is_expected(self, results):
        """Return whether one run had the expected outcome. *results* is its results.json."""
        if not self.finds:
            return results["valid"] is True
        findings = [
            one for check in results["checks"].values() for one in check.get("findings", ())
        ]
        return results["valid"] is False and any(one["kind"] in self.finds for one in findings)

    def holds(self, expected):
        """Return whether the case passes, given whether each run had the expected outcome."""
        return any(expected) if self.once else all(expected)


def _postgres(workload, isolation, finds=(), against=None):
    """Return a PostgreSQL case without faults, so that more transactions overlap."""
    name = f"postgres-{workload}-{isolation}"
    arguments = (
        f"--workload {workload} --option isolation={isolation} --faults none --time-limit 15"
    )
    if against:
        name, arguments = f"{name}-as-{against}", f"{arguments} --consistency {against}"
    return Case(name, "postgres", arguments, finds)


_KILL_ALL = "--faults kill-all --time-limit 20"

CASES = (  # The longest ones start first.
    Case("etcd", "etcd", "--time-limit 30 --rate 40", seeds=5),
    Case(
        "pysyncobj-0.3.15",
        "pysyncobj",
        f"--option folder={OLD_PYSYNCOBJ} {_KILL_ALL}",
        ("lost", "stale"),
        seeds=3,
        once=True,  # The bug shows only if a particular node wins an election.
    ),
    Case("pysyncobj-current", "pysyncobj", f"--option folder={NEW_PYSYNCOBJ} {_KILL_ALL}", seeds=3),
    Case("redis", "redis", "--time-limit 5", ("lost",), seeds=5),
    Case(
        "etcd-serializable",
        "etcd",
        "--option serializable=true --faults isolate --time-limit 15 --rate 40",
        ("stale",),
    ),
    Case("postgres-register", "postgres", "--workload register --time-limit 15"),
    _postgres("bank", "read-committed", ("wrong-total",)),
    _postgres("bank", "serializable"),
    _postgres("list-append", "read-committed"),
    _postgres("list-append", "repeatable-read"),
    _postgres("list-append", "serializable"),
    _postgres("list-append", "read-committed", ("G-single",), against="serializable"),
    _postgres("list-append", "repeatable-read", ("G2-item",), against="serializable"),
)

_BANK = "--workload bank --faults pause --time-limit 8"

QUICK = (
    Case("quick-clean", "postgres", f"--option isolation=serializable {_BANK}"),
    Case(
        "quick-caught", "postgres", f"--option isolation=read-committed {_BANK}", ("wrong-total",)
    ),
)
"""The cases for CI. They have no elections, so a slow machine does not change their outcomes."""
