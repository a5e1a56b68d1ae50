"""The `huffleraft` command line.

Each command or group of commands has a package: `serve`, `dev`, `kv`, `cluster`, `restore`,
`inspect`, `spec` and `examples`. In each package, `commands.py` declares the options and the help
text, and the other modules do the work. `config`, `conformance`, `lab`, `tls` and `token` are
single modules. `common` has the code that commands share, including the exit codes
(`common/exits.py`).

Imports are lazy, so that no command spends time loading another command's libraries. A
`commands.py` is imported only when its command is looked up, and it imports the modules that do the
work only when the command runs.
"""

from __future__ import annotations

import atexit
import gc
import sys
from typing import TYPE_CHECKING

import click

from huffleraft.cli.common import exits
from huffleraft.cli.root import Root
from huffleraft.system import standard_streams as streams
from huffleraft.version import __version__

if TYPE_CHECKING:
    from collections.abc import Sequence

# A line with only \b stops click from rewrapping the paragraph.
_EPILOG = """\b
Examples:
  huffleraft playground            # watch Raft work, in a browser
  huffleraft lab new my-raft       # start writing your own Raft
  huffleraft examples              # find the examples and the manual
  huffleraft dev                   # run three nodes; in another terminal:
  huffleraft kv put greeting hello
  huffleraft kv get greeting
  huffleraft cluster status

The --help of each command lists its exit codes."""


@click.group(
    "huffleraft",
    cls=Root,
    epilog=_EPILOG,
    context_settings={"help_option_names": ["-h", "--help"], "show_default": True},
)
@click.version_option(__version__, message="%(prog)s %(version)s", help="Show the version.")
def app() -> None:
    """Learn Raft, embed it in a program, or run a replicated key-value store.

    The playground and the store run the same Raft, which is the Python package huffleraft.core. A
    separate command, jepsen-lite, tests this store and other distributed systems under faults.
    """


def main(args: Sequence[str] | None = None) -> None:
    """Run the command line with *args*, by default `sys.argv`, and exit the process."""
    # With the default settings, a short command spends a quarter of its time in the garbage
    # collector, which scans the imported modules for cycles.
    gc.set_threshold(50_000)
    atexit.register(gc.freeze)
    with streams.guarded("huffleraft"):
        try:
            # On Windows, click would expand *, ~ and %NAME% even in a quoted key or value.
            app.main(args=args, prog_name="huffleraft", windows_expand_args=False)
        except Exception as error:
            cause = exits.find_expected_error(error)
            if cause is None:
                raise
            print(f"huffleraft: {cause}", file=sys.stderr)
            sys.exit(cause.exit_code)
