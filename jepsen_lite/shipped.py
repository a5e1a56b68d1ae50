"""The targets and workloads that come with jepsen_lite, and what the targets add to a run.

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
    "app": "jepsen_lite.targets.app.target:WebApp",
}
"""Maps each name that `--target` accepts to its class."""

WORKLOAD_CLASSES: Final[Mapping[str, str]] = {
    "register": "jepsen_lite.workload.catalogue.register:Register",
    "set": "jepsen_lite.workload.catalogue.sets:Set",
    "set-full": "jepsen_lite.workload.catalogue.sets:SetFull",
    "bank": "jepsen_lite.workload.catalogue.bank:Bank",
    "counter": "jepsen_lite.workload.catalogue.counter:Counter",
    "unique-ids": "jepsen_lite.workload.catalogue.unique_ids:UniqueIds",
    "queue": "jepsen_lite.workload.catalogue.queues:Queue",
    "lock": "jepsen_lite.workload.catalogue.lock:Lock",
    "list-append": "jepsen_lite.workload.catalogue.list_append:ListAppend",
    "eventual-register": "jepsen_lite.workload.catalogue.eventual_register:EventualRegister",
    "jobs": "jepsen_lite.workload.catalogue.jobs:Jobs",
    "jobs-at-most-once": "jepsen_lite.workload.catalogue.jobs:JobsAtMostOnce",
    "jobs-exactly-once": "jepsen_lite.workload.catalogue.jobs:JobsExactlyOnce",
}
"""Maps each name that `--workload` accepts for any target to its class."""

MAELSTROM_WORKLOAD_CLASSES: Final[Mapping[str, str]] = {
    "echo": "jepsen_lite.targets.maelstrom.workloads:Echo",
    "unique-ids": "jepsen_lite.targets.maelstrom.workloads:UniqueIds",
    "broadcast": "jepsen_lite.targets.maelstrom.workloads:Broadcast",
    "g-set": "jepsen_lite.targets.maelstrom.workloads:GSet",
    "g-counter": "jepsen_lite.targets.maelstrom.workloads:GCounter",
    "pn-counter": "jepsen_lite.targets.maelstrom.workloads:PnCounter",
    "kafka": "jepsen_lite.targets.maelstrom.kafka:Kafka",
    "lin-kv": "jepsen_lite.targets.maelstrom.workloads:LinKv",
    "txn-list-append": "jepsen_lite.targets.maelstrom.workloads:TxnListAppend",
    "txn-rw-register": "jepsen_lite.targets.maelstrom.workloads:TxnRwRegister",
}
"""The same for `--target maelstrom`."""

REPORT_ADDITIONS: Final[Mapping[str, str]] = {
    "huffleraft": "jepsen_lite.targets.huffleraft.report:read_additions",
}
"""Maps a target's name to the function that reads what the target adds to a run's report."""

OWN_CHECKS: Final = "jepsen_lite.targets.huffleraft.run_checks.checks:check_mixed"
"""The function that checks a run of huffleraft's `mixed`, whose `run.toml` names no model."""

NODE_CHECKS: Final[Mapping[str, str]] = {
    "huffleraft": "jepsen_lite.targets.huffleraft.run_checks.checks:with_node_checks",
}
"""Maps `node_checks` in `run.toml` to the function that adds them to those of any workload."""
