"""The runs behind docs/defects.md, and the outcome that each must have."""

import shlex
from pathlib import Path
from typing import NamedTuple

OLD_PYSYNCOBJ = Path("build/pysyncobj-0.3.15")
NEW_PYSYNCOBJ = Path("build/pysyncobj-current")
OLD_CELERY = Path("build/celery-5.3.6")
NEW_CELERY = Path("build/celery-5.7.0")
TASKIQ = Path("build/taskiq-redis-1.2.4")
SAQ = Path("build/saq-0.26.4")
LIBRARIES = {
    OLD_PYSYNCOBJ: "pysyncobj==0.3.15",
    NEW_PYSYNCOBJ: "pysyncobj",
    OLD_CELERY: "celery==5.3.6 kombu==5.3.5 redis==5.0.1",
    NEW_CELERY: "celery==5.7.0 kombu==5.7.0 redis==8.2.1",
    TASKIQ: "taskiq==0.13.0 taskiq-redis==1.2.4 redis==8.2.1",
    SAQ: "saq==0.26.4 redis==7.4.1",
}
"""The requirements to install into each folder."""


class Release(NamedTuple):
    """A package of conda-forge, at an exact version."""

    package: str
    version: str

    @property
    def folder(self):
        """The folder that it is installed into."""
        return Path("build", f"{self.package}-{self.version}")


class Case(NamedTuple):
    """A system to test, its command-line arguments, and the expected outcome.

    *seeds* is the number of runs. *finds* lists kinds of anomaly. If it is empty, every run must
    pass. Otherwise every run must find one of those anomalies, or at least one run if *once* is
    true. *release* is the version to test, if not the installed one.

    *stuck* are the workers that a run must name as stuck, instead of passing. *library* is a
    folder that the target imports from, and *server* is then the shipped target of its server.
    """

    name: str
    target: str
    arguments: str
    finds: tuple[str, ...] = ()
    seeds: int = 1
    once: bool = False
    release: Release | None = None
    stuck: tuple[str, ...] = ()
    library: Path | None = None
    server: str = ""

    @property
    def wanted(self):
        """The expected outcome, in words."""
        if self.stuck:
            return "with stuck workers"
        return f"caught ({' or '.join(self.finds)})" if self.finds else "clean"

    @property
    def cuts_power(self):
        """Whether the case is about power loss."""
        return "--faults power-loss" in self.arguments

    def command_line(self):
        """Return the arguments of `jepsen-lite run`, without a seed."""
        folder = ["--option", f"folder={self.release.folder}"] if self.release else []
        return ["--target", self.target, *folder, *shlex.split(self.arguments)]

    def is_expected(self, results, outages=0):
        """Return whether one run had the expected outcome.

        *results* is its results.json, and *outages* counts its power losses that had an effect.
        """
        if self.cuts_power and not outages:
            return False
        if self.stuck:
            recovery = results["checks"]["recovery"]
            return recovery["blamed"] == list(self.stuck) and "stuck worker" in recovery["message"]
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


def _power_loss(name, target, arguments, finds=(), release=None, seconds=10):
    """Return a case with power losses, for three seeds."""
    arguments = f"{arguments} --faults power-loss --time-limit {seconds}".strip()
    return Case(name, target, arguments, finds, seeds=3, release=release)


def _write_skew(version, finds=()):
    """Return a case for the anomaly that Jepsen found in PostgreSQL 12.3."""
    arguments = "--workload write-skew --faults none --rate 200 --time-limit 10"
    release = Release("postgresql", version)
    return Case(f"postgres-{version}", "postgres", arguments, finds, seeds=3, release=release)


def _celery(name, arguments, library=NEW_CELERY, **expected):
    """Return a case for a command in docs/jepsen-lite/background-jobs.md."""
    target = "examples/celery_jobs/target.py:CeleryJobs"
    return Case(
        f"jobs-celery-{name}", target, arguments, library=library, server="redis", **expected
    )


def _job_defect(target, schedule, library):
    """Return a case in which a schedule of examples/job_defects leaves a job unfinished."""
    return Case(
        f"jobs-{target.lower()}",
        f"examples/job_defects/target.py:{target}",
        f"--replay examples/job_defects/{schedule} --thorough",
        ("unfinished",),
        library=library,
        server="redis",
    )


_KILL_ALL = "--faults kill-all --time-limit 20"
_LOST = ("lost",)
_LOST_OR_DOWN = ("lost", "no-recovery")
_ALONE = "--workload set --nodes 1"
_ALWAYS = "--nodes 1 --option appendfsync=always --option repair=true"
_EVERYSEC = "--nodes 1 --option appendfsync=everysec --option repair=true"
_HUFFLERAFT = "--workload set --nodes 3 --crash-model strict"
_JOURNAL = "examples/embedding/target.py:Board"
_QUEUE = "examples/postgres_jobs/target.py:PostgresJobs"
_CACHE = "examples/redis_cache/target.py:RedisCache"

JOBS = (
    Case("jobs-postgres-default", _QUEUE, ""),
    Case("jobs-postgres-messages", _QUEUE, "--faults every-message"),
    _celery("messages", "--faults every-message", finds=_LOST),
    _celery(
        "5.3.6",
        "--replay examples/celery_jobs/broker-restart.txt --rate 5",
        OLD_CELERY,
        stuck=("n2", "n3"),
        seeds=4,
        once=True,  # In some runs, only one worker hangs.
    ),
    _celery("no-faults", "--faults none --time-limit 10"),
)

POWER_LOSS = (  # etcd 3.4.3 loses a write in only some power losses, so its runs are longer.
    _power_loss("etcd-power-loss-default", "etcd", "--workload set --rate 40"),
    _power_loss(
        "etcd-power-loss-no-fsync",
        "etcd",
        "--workload set --rate 40 --option unsafe_no_fsync=true",
        _LOST_OR_DOWN,
    ),
    _power_loss(
        "etcd-power-loss-alone-3.4.3", "etcd", _ALONE, _LOST, Release("etcd", "3.4.3"), seconds=25
    ),
    _power_loss("etcd-power-loss-alone-fixed", "etcd", _ALONE, seconds=25),
    _power_loss("huffleraft-power-loss-default", "huffleraft", _HUFFLERAFT),
    _power_loss(
        "huffleraft-power-loss-no-fsync",
        "huffleraft",
        f"{_HUFFLERAFT} --plant missing-fsync",
        _LOST_OR_DOWN,
    ),
    _power_loss("journal-power-loss-default", _JOURNAL, "--crash-model strict"),
    *(
        _power_loss(
            f"journal-power-loss-no-{sync}",
            _JOURNAL,
            f"--crash-model strict --option without={sync}",
            _LOST_OR_DOWN,
        )
        for sync in ("file-sync", "directory-sync")
    ),
    _power_loss("postgres-power-loss-default", "postgres", "--workload register"),
    _power_loss(
        "postgres-power-loss-asynchronous",
        "postgres",
        "--workload register --option synchronous_commit=off",
        _LOST,
    ),
    _power_loss("redis-power-loss-always", "redis", _ALWAYS),
    _power_loss("redis-power-loss-everysec", "redis", _EVERYSEC, _LOST),
    _power_loss(
        "redis-power-loss-unrepaired",
        "redis",
        "--nodes 1 --option appendfsync=always",
        ("no-recovery",),
        seconds=25,
    )._replace(once=True),  # Only some power losses leave zeros.
)

CASES = (  # The longest ones start first.
    Case("cache-default", _CACHE, ""),
    Case("cache-messages", _CACHE, "--faults every-message"),
    Case("cache-no-retry", _CACHE, "--option retry=false --faults every-message", _LOST),
    *JOBS,
    _job_defect("Saq", "repeated-kills.txt", SAQ),
    _job_defect("Taskiq", "lost-delivery.txt", TASKIQ),
    Case("etcd-default", "etcd", "--time-limit 30 --rate 40", seeds=5),
    Case(
        "pysyncobj-0.3.15",
        "pysyncobj",
        f"--option folder={OLD_PYSYNCOBJ} {_KILL_ALL}",
        ("lost", "stale"),
        seeds=3,
        once=True,  # The bug shows only if a particular node wins an election.
    ),
    Case("pysyncobj-current", "pysyncobj", f"--option folder={NEW_PYSYNCOBJ} {_KILL_ALL}", seeds=3),
    Case("redis-failover", "redis", "--time-limit 5", _LOST, seeds=5),
    *POWER_LOSS,
    Case(
        "etcd-serializable",
        "etcd",
        "--option serializable=true --faults isolate --time-limit 15 --rate 40",
        ("stale",),
    ),
    Case("postgres-register", "postgres", "--workload register --time-limit 15"),
    _write_skew("12.3", ("G2-item",)),
    _write_skew("13.2"),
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
    Case("quick-cache", _CACHE, "--replay examples/redis_cache/lost-invalidation.txt"),
    Case("quick-clean", "postgres", f"--option isolation=serializable {_BANK}"),
    Case(
        "quick-caught", "postgres", f"--option isolation=read-committed {_BANK}", ("wrong-total",)
    ),
    _power_loss("quick-power-loss-clean", "redis", _ALWAYS)._replace(seeds=1),
    _power_loss("quick-power-loss-caught", "redis", _EVERYSEC, _LOST)._replace(seeds=1),
)
"""The cases for CI. They have no elections, so a slow machine does not change their outcomes."""
