"""The table of all searches. To add one, write an adapter and add a row."""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from tests.verification.properties.reigns.conclusion import conclusion
from tests.verification.search import adapters
from tests.verification.search.result import Prepared


@dataclass(frozen=True, slots=True)
class Search:
    name: str
    about: str
    prepare: Callable[..., Prepared]
    options: tuple[str, ...] = ()
    """The command-line options that are passed to `prepare`, if they are given."""
    conclude: Callable[[Counter[str]], str] | None = None
    """Says what the counts of the runs that did not fail mean. It is printed after the totals."""

    @property
    def has_own_bugs(self) -> bool:
        """Whether `--bug` names a planted bug of jepsen-lite, and not one of `known_bugs`."""
        return "bug" in self.options


def _preset(name: str, about: str, *options: str) -> Search:
    """Return a search of the service simulator."""
    return Search(name, about, partial(adapters.service, name), (*options, "check", "logs"))


_ROWS = (
    Search("core", "a cluster of cores", adapters.core, ("judge", "steps")),
    Search("hosts", "a cluster of Replica hosts", adapters.hosts),
    Search("leases", "Replica hosts with unequal and changing promises", adapters.leases),
    Search("nodes", "a cluster of whole nodes on SQLite", adapters.nodes),
    Search("operators", "whole nodes that are wiped, copied and added again", adapters.operators),
    Search("crossing", "three nodes on current, older, wiped or restored data", adapters.crossing),
    Search("alone", "one state machine and its store", partial(adapters.nodes, alone=True)),
    Search("tables", "the tables of a class, on SQLite and in memory", adapters.tables),
    _preset("everything", "random callers, planned changes, faults and places, all together"),
    _preset("clients", "the clients' locks, watches and retries", "workload", "faults", "duration"),
    _preset("changes", "each planned change under each kind of call"),
    _preset("edits", "a class that uses chance, and is edited under faults"),
    _preset("raises", "a cluster at an old version, which must raise it by itself"),
    _preset("maintenance", "sequences of planned changes under load"),
    Search(
        "progress-core",
        "a healed quorum of cores",
        partial(adapters.progress, "tests.verification.core_simulator.progress"),
    ),
    Search(
        "progress-hosts",
        "a healed quorum of Replica hosts",
        partial(adapters.progress, "tests.huffleraft.driver.replica.progress", records=True),
    ),
    Search("progress-nodes", "a healed quorum of whole nodes", adapters.progress_of_nodes),
    Search(
        "overlap-core",
        "cores under events that overlap",
        partial(adapters.overlap, "tests.verification.core_simulator.overlap"),
    ),
    Search(
        "overlap-hosts",
        "Replica hosts under events that overlap",
        partial(adapters.overlap, "tests.huffleraft.driver.replica.overlap", records=True),
    ),
    Search("overlap-nodes", "whole nodes under events that overlap", adapters.overlap_of_nodes),
    Search("schedules", "schedules of the core that Hypothesis generates", adapters.schedules),
    Search(
        "reigns",
        "short reigns of the core, judged only by damage",
        adapters.reigns,
        conclude=conclusion,
    ),
    Search("power-loss", "restarts from the disk images of power losses", adapters.power_loss),
    Search("conformance", "correct hosts under the conformance check", adapters.conformance),
    Search("traces", "traces of cores against the specification; needs Java", adapters.traces),
    Search("chaos", "jepsen-lite campaign --simulated", adapters.chaos, ("bug",)),
    Search("twice", "a simulated chaos run, which must repeat exactly", adapters.twice, ("bug",)),
)
SEARCHES = {search.name: search for search in _ROWS}
