"""The disk process: `python -m jepsen_lite.machine.disks RUN_FOLDER CRASH_MODEL [NETWORK_PID]`."""

import sys
from pathlib import Path

from jepsen_lite.machine.disks.fuse_server import FuseServer
from jepsen_lite.machine.disks.server import serve
from jepsen_lite.plan import CrashModel

if __name__ == "__main__":
    folder, model, *beside = sys.argv[1:]
    network = int(beside[0]) if beside else None
    raise SystemExit(serve(lambda: FuseServer(Path(folder), CrashModel(model), network)))
