"""The proxy for arbitrary processes: `python -m jepsen_lite.machine.proxy PORT_COUNT NODE...`."""

import sys

from jepsen_lite.machine.proxy.node_server import NodeServer
from jepsen_lite.machine.proxy.serve import serve

if __name__ == "__main__":
    raise SystemExit(serve(lambda: NodeServer(int(sys.argv[1])), sys.argv[2:]))
