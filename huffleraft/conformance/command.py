"""The command that ``huffleraft conformance`` and ``python -m huffleraft.conformance`` share."""

# ruff: noqa: T201 - a command prints

from __future__ import annotations

import json
import sys
from dataclasses import asdict
from pathlib import Path
from typing import Final

from huffleraft.conformance.checker import check
from huffleraft.conformance.records import RecordingError

EXIT_CODES: Final = {
    0: "the run conforms",
    1: "an obligation was broken, or a port differs from the core",
    2: "too little to judge, a recording that cannot be read, or a usage error",
    130: "stopped by Ctrl-C",
}


def run(directory: Path, *, as_json: bool) -> int:
    """Check the recording in *directory*, print the report, and return the exit code."""
    is_terminal = sys.stderr.isatty()
    try:
        try:
            report = check(directory, progress=_show_progress if is_terminal else None)
        finally:
            if is_terminal:
                print("\r\x1b[K", end="", file=sys.stderr, flush=True)  # erase the progress line
    except RecordingError as error:
        print(f"huffleraft: {error}", file=sys.stderr)
        return 2
    except KeyboardInterrupt:
        return 130
    print(json.dumps({"verdict": report.verdict, **asdict(report)}) if as_json else report)
    return {"conforms": 0, "violated": 1, "too little to judge": 2}[report.verdict]


def _show_progress(fraction: float) -> None:
    print(f"\rChecking: {fraction:.0%}", end="", file=sys.stderr, flush=True)
