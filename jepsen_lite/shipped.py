"""The names of the targets that come with jepsen_lite, and of what they add to a run.

The general parts of the package reach a shipped target only through these tables, whose values have
the form `module:name`. Reading a run folder therefore never imports a user's code.
"""

from collections.abc import Mapping
from typing import Final

SHIPPED: Final[Mapping[str, str]] = {
    "huffleraft": "jepsen_lite.targets.huffleraft.target:Huffleraft",
    "etcd": "jepsen_lite.targets.etcd:Etcd",
    "redis": "jepsen_lite.targets.redis:Redis",
    "pysyncobj": "jepsen_lite.targets.pysyncobj:PySyncObj",
    "postgres": "jepsen_lite.targets.postgres:Postgres",
    "maelstrom": "jepsen_lite.targets.maelstrom:Maelstrom",
}
"""Maps each name that `--target` accepts to its class."""

REPORT_ADDITIONS: Final[Mapping[str, str]] = {
    "huffleraft": "jepsen_lite.targets.huffleraft.report:read_additions",
}
"""Maps a target's name to the function that reads what the target adds to a run's report."""

OWN_CHECKS: Final = "jepsen_lite.targets.huffleraft.verdicts.checks:check_raft_run"
"""The function that checks one of huffleraft's own runs, whose `run.toml` names no model."""
