"""The disk process.

python -m jepsen_lite.machine.disks RUN_FOLDER CRASH_MODEL [NETWORK_PID | --traced]
"""

import sys
from functools import partial
from pathlib import Path

from jepsen_lite.machine.disks.server import serve
from jepsen_lite.plan import CrashModel

if __name__ == "__main__":
    folder, model, *rest = sys.argv[1:]
    if rest == ["--traced"]:
        from jepsen_lite.machine.disks.traced.server import TracingServer

        raise SystemExit(serve(partial(TracingServer, Path(folder), CrashModel(model))))
    from jepsen_lite.machine.disks.fuse_server import FuseServer

    beside = int(rest[0]) if rest else None
    raise SystemExit(serve(partial(FuseServer, Path(folder), CrashModel(model), beside)))
