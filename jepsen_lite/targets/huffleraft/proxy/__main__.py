"""The proxy for huffleraft: `python -m jepsen_lite.targets.huffleraft.proxy NODE...`."""

import sys

from jepsen_lite.machine.proxy.serve import serve
from jepsen_lite.machine.proxy.server import ProxyServer
from jepsen_lite.targets.huffleraft.proxy.caller import identify_caller

if __name__ == "__main__":
    raise SystemExit(
        serve(lambda: ProxyServer(lambda arrival: identify_caller(arrival.opening)), sys.argv[1:])
    )
