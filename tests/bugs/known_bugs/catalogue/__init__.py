"""Every planted bug of the test programs, with the checks that must catch it.

Each module of this package holds the bugs of one topic. A tool finds its own bugs with `select`.
Nothing here imports a module that a bug changes, because a bug must be planted before its module is
imported.

The bugs that `make mutants` runs have ids such as E03; a lowercase suffix marks a variant. Two
other lists exist: `jepsen_lite.targets.huffleraft.planted_bugs` for jepsen-lite, and
`spec/mutants.toml` for the TLA+ specification.
"""

from importlib import import_module
from typing import TypeVar

from tests.bugs.known_bugs.bug import Bug
from tests.bugs.known_bugs.checks import Check, Matrix

_Kind = TypeVar("_Kind", bound=Check)

_TOPICS = (
    "elections", "replication", "commit", "membership", "snapshots", "reads", "storage", "transfer",
    "sessions", "controls", "runtime", "requests", "store", "machine", "classes", "key_value",
    "client_locks", "client_requests", "client_processes", "driver", "identities", "node_identity",
    "hosts", "promises", "decisions", "maintenance", "meetings", "unsafe_changes", "batches",
    "tables", "raises",
)  # fmt: skip

ALL: list[Bug] = [bug for name in _TOPICS for bug in import_module(f"{__name__}.{name}").BUGS]
BUGS = {bug.name: bug for bug in ALL}


def select(kind: type[_Kind]) -> list[tuple[Bug, _Kind]]:
    """Return a (bug, check) pair for every check of type *kind* in the catalogue."""
    return [(bug, check) for bug in ALL for check in bug.checks if isinstance(check, kind)]


MATRIX = {bug.name: check for bug, check in select(Matrix)}
"""The rows of the kill matrix."""

TIER_1 = (
    "E01", "E02", "E03", "E05", "R01", "R05", "R08", "R10", "C01", "C02", "C07", "C08", "S02",
    "Q01",
)  # fmt: skip
"""The worst bugs of the core. Two layers must catch each of them."""

TIER_1_AROUND = (
    "N01", "N02", "N04", "N06", "N30", "N31", "N36", "N37", "N39", "N41", "N18", "N26", "N29",
    "N72", "N78", "N81", "N83", "N84", "N85",
)  # fmt: skip
"""A sample of the bugs outside the core. The first ten lose data or acknowledge it too early."""

REQUIRED = (
    "E01", "E02", "E03", "E04", "E05", "E06", "E08", "E09", "E11", "E12", "E14", "E15", "E17",
    "E18", "E20", "E21", "R01", "R03", "R04", "R05", "R07", "R08", "R09", "R10", "R12", "R13",
    "R15", "R16", "R18", "R19", "R21", "R22", "C01", "C02", "C03", "C04", "C06", "C07", "C08",
    "C09", "C11", "C12", "M01", "M02", "M03", "M05", "M06", "M08", "M09", "M11", "M12", "M14",
    "M15", "M17", "M18", "M20", "S01", "S02", "S04", "S05", "S07", "S08", "S10", "S11", "S13",
    "S14", "S16", "S17", "Q01", "Q03", "Q04", "Q06", "Q07", "Q09", "Q10", "Q12", "Q13", "D02",
    "D03", "D05", "D06", "D08", "D09", "D11", "D12", "D14", "D15", "D17", "D18", "T02", "T03",
    "T05", "T06", "T08", "X01", "X03", "X04", "X06", "X07", "K01", "K02", "K03", "K04", "K05",
    "K06", "K07", "K08", "K09",
)  # fmt: skip
"""The ids that must be in the kill matrix or in `LEFT_OUT`."""

LEFT_OUT = {
    "E09": "a step reads the log and builds its messages atomically, so no append can come in"
    " between",
    "R22": "a truncation and the entries after it are one atomic write (W12); D08 covers a failed"
    " write",
    "S10": "the core receives whole snapshots; the transport handles chunks, and"
    " `tests/huffleraft/node/runtime` tests it",
    "D09": "the core starts from the state that it is given; `tests/huffleraft/node/store` checks"
    " that an unreadable snapshot stops the start",
    "D11": "the commit index is not stored (W9)",
    "D14": "the store reads rows, not the core; `tests/huffleraft/node/store` damages them",
    "D17": "syncing is the job of the store and the disk, so no patch of the core affects it",
    "K02": "the core already works this way: the commit index is not stored (W9)",
    "K03": "the core already works this way: it adopts a later term from any sender",
    "K04": "the core already works this way: a deposed leader replies with Unknown (W14)",
    "K06": "the core already works this way: a learner votes if it is asked",
    "K08": "it concerns another design's way of leaving a joint configuration; here any leader"
    " does that",
    "N23": "a replaced snapshot order must also be reported as ended, but no simulation replaces"
    " one soon enough; `tests/huffleraft/raftstore/test_snapshot_streams.py` does",
}
"""Known bugs that have no patch here, each with the reason."""
