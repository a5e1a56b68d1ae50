"""The examples in `--help`, and the headings under which it lists the options of a run."""

from typing import Any, Final

from jepsen_lite.cli.maelstrom_options import MaelstromCommand

# A line with only \b stops typer from rewrapping the paragraph.
EXAMPLES: Final = """\b
Examples:
  jepsen-lite doctor                         # see what this machine allows
  jepsen-lite run                            # test five huffleraft nodes
  jepsen-lite run --target etcd              # test another system
  jepsen-lite crash-test --run A --check B   # test how a program saves files
  jepsen-lite check runs/latest              # check a stored run again
  jepsen-lite check --model kv history.edn   # check your own history"""

RUN_EXAMPLES: Final = """\b
Examples:
  jepsen-lite run --nodes 3 --time-limit 20
  jepsen-lite run --workload mixed --faults kill,partition
  jepsen-lite run --simulated --seed 7 --plant stale-reads
  jepsen-lite run --target etcd --workload set --faults pause
  jepsen-lite run --target redis --thorough
  jepsen-lite run --bin ./my-node --workload broadcast"""

_GROUPS: Final = {
    "What to test": "--target --option --nodes --workload --consistency --rate --thorough",
    "Faults": "--faults --replay --network --crash-model --time-limit --keep-going --seed",
    "The campaign": "--for --seeds",
    "In parallel": "--jobs --scheduler",
    "Results": "--fail-on-gaps --verbose --runs --keep --folder",
    "Only for huffleraft": "--simulated --values --twice --plant --machine --tls --trace",
    "Only for Maelstrom nodes": "--bin --availability",
}


class RunCommand(MaelstromCommand):
    """A command that starts runs. Its help lists the options in groups."""

    def format_options(self, ctx: Any, formatter: Any) -> None:
        """Write each group that has options, and then the options that are in no group."""
        rest = {one.opts[0]: one.get_help_record(ctx) for one in self.get_params(ctx)}
        for heading, names in (*_GROUPS.items(), ("Other options", " ".join(rest))):
            if rows := [row for name in names.split() if (row := rest.pop(name, None))]:
                with formatter.section(heading):
                    formatter.write_dl(rows)
