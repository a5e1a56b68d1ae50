"""The disk process: `python -m jepsen_lite.machine.traced_disks RUN_FOLDER CRASH_MODEL`."""

import sys
from pathlib import Path

from jepsen_lite.machine.disks.server import serve
from jepsen_lite.machine.traced_disks.server import TracingServer
from jepsen_lite.plan import CrashModel

if __name__ == "__main__":
    folder, model = sys.argv[1:]
    raise SystemExit(serve(lambda: TracingServer(Path(folder), CrashModel(model))))
