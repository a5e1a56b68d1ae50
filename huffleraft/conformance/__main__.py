"""``python -m huffleraft.conformance DIR``, which needs only the standard library."""

import argparse
import signal
import sys
from pathlib import Path

from huffleraft.conformance.command import EXIT_CODES, run


def main() -> int:
    """Parse the command line, run the check, and return the exit code."""
    parser = argparse.ArgumentParser(
        prog="python -m huffleraft.conformance",
        description="Check that an embedding of the core kept the seven obligations.",
        epilog="\n".join(["exit codes:", *(f"{n:>5}  {text}" for n, text in EXIT_CODES.items())]),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("directory", metavar="DIR", type=Path, help="where the run was recorded")
    parser.add_argument("--json", action="store_true", help="print the report as one JSON object")
    arguments = parser.parse_args()
    if hasattr(signal, "SIGPIPE"):  # exit without a traceback if a reader such as `head` stops
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)
    return run(arguments.directory, as_json=arguments.json)


if __name__ == "__main__":
    sys.exit(main())
