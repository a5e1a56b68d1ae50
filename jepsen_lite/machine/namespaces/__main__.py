"""Hold the namespaces: `python -m jepsen_lite.machine.namespaces PORT_COUNT NODE...`."""

import sys

from jepsen_lite.machine.namespaces.server import NamespaceServer
from jepsen_lite.machine.proxy.serve import serve

if __name__ == "__main__":
    raise SystemExit(serve(lambda: NamespaceServer(int(sys.argv[1])), sys.argv[2:]))
