"""Every planted bug of the test programs, with the checks that must catch it.

Each module of this package holds the bugs of one topic. A tool finds its own bugs with `select`.
Nothing here imports a module that a bug changes, because a bug must be planted before its module is
imported.

Some bugs have ids such as E03; a lowercase suffix marks a variant. Two other lists exist:
`jepsen_lite.targets.huffleraft.planted_bugs` for jepsen-lite, and `spec/mutants.toml` for the TLA+
specification.
"""

from importlib import import_module
from typing import TypeVar

from tests.bugs.known_bugs.bug import Bug
from tests.bugs.known_bugs.checks import Check

_Kind = TypeVar("_Kind", bound=Check)

_TOPICS = (
    "elections", "replication", "commit", "membership", "snapshots", "reads", "storage", "transfer",
    "sessions", "controls", "runtime", "requests", "store", "machine", "classes", "key_value",
    "client_locks", "client_requests", "client_processes", "driver", "identities", "node_identity",
    "hosts", "promises", "decisions", "maintenance", "meetings", "unsafe_changes", "batches",
    "tables", "raises", "copies",
)  # fmt: skip

ALL: list[Bug] = [bug for name in _TOPICS for bug in import_module(f"{__name__}.{name}").BUGS]
BUGS = {bug.name: bug for bug in ALL}


def select(kind: type[_Kind]) -> list[tuple[Bug, _Kind]]:
    """Return a (bug, check) pair for every check of type *kind* in the catalogue."""
    return [(bug, check) for bug in ALL for check in bug.checks if isinstance(check, kind)]


TIER_1 = (
    "E01", "E02", "E03", "E05", "R01", "R05", "R08", "R10", "C01", "C02", "C07", "C08", "S02",
    "Q01",
)  # fmt: skip
"""The worst bugs of the core. The README's command and the specification must catch each."""
