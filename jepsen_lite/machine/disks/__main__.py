"""The disk process: `python -m jepsen_lite.machine.disks RUN_FOLDER CRASH_MODEL [NETWORK_PID]`."""

import sys
from pathlib import Path

from jepsen_lite.machine.disks.server import serve
from jepsen_lite.plan import CrashModel

if __name__ == "__main__":
    folder, model, *beside = sys.argv[1:]
    raise SystemExit(serve(Path(folder), CrashModel(model), int(beside[0]) if beside else None))
