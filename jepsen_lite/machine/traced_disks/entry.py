"""Have this process traced by the disk process, and then execute a node's command in it.

The node thus stays a child of the harness. This runs in the node's environment and without
site-packages, so it and its imports may use only the standard library.
"""

from __future__ import annotations

import os
import signal
import sys
from pathlib import Path

from jepsen_lite.machine.tracing.tracee import be_traced


def prefix(address: str, directory: Path) -> tuple[str, ...]:
    """Return the words that make a command run in *directory*, traced by the current process.

    That process must listen on the abstract socket *address*, and send a byte once it has attached.
    """
    root = str(Path(__file__).parents[__name__.count(".")])
    program = f"import sys; sys.path.append({root!a}); from {__name__} import main; main()"
    options = "-ISB" if sys.dont_write_bytecode else "-IS"
    return sys.executable, options, "-c", program, str(os.getpid()), address, str(directory)


def main() -> None:
    """Do what the words of `prefix` ask for."""
    tracer, address, directory, *command = sys.argv[1:]
    try:
        os.chdir(directory)
        _undo_start_of_python()
        be_traced(int(tracer), address)
        os.execvp(command[0], command)  # noqa: S606  # the target has chosen it
    except OSError as error:
        sys.exit(f"jepsen-lite: cannot start {command[0]} under the tracer: {error}")


def _undo_start_of_python() -> None:
    """Python ignores two signals and may set LC_CTYPE, all of which the command would inherit."""
    for number in signal.SIGPIPE, signal.SIGXFSZ:
        signal.signal(number, signal.SIG_DFL)
    os.environ.pop("LC_CTYPE", None)
    for variable in Path("/proc/self/environ").read_bytes().split(b"\0"):
        name, _, value = variable.partition(b"=")
        if name == b"LC_CTYPE":
            os.environb[name] = value
