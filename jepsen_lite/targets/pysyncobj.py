"""PySyncObj, a Raft library. pysyncobj_node.py makes a server of it.

See docs/defects.md. To try it:

    pip install --target old pysyncobj==0.3.15
    jepsen-lite run --target pysyncobj --option folder=old --faults kill-all
"""

import json
import socket
import sys
from collections.abc import Sequence
from contextlib import closing, suppress
from importlib.metadata import distributions
from pathlib import Path
from typing import Any

from jepsen_lite import Node, Refused, TargetError
from jepsen_lite.support.installing import install_command
from jepsen_lite.target import MajorityTarget
from jepsen_lite.targets.installed import missing_library

PROGRAM = Path(__file__).with_name("pysyncobj_node.py")


class Client:
    """One connection to one node. A request and a response are each one line of JSON."""

    def __init__(self, node: Node, timeout: float = 5) -> None:
        self._socket = socket.create_connection((node.host, node.public["client"]), timeout)
        self._responses = self._socket.makefile()

    def read(self, key: str) -> Any:
        return self.call("read", key)

    def write(self, key: str, value: str) -> None:
        self.call("write", key, value)

    def cas(self, key: str, old: str, new: str) -> Any:
        return self.call("cas", key, old, new)

    def call(self, *request: str) -> Any:
        self._socket.sendall(json.dumps(request).encode() + b"\n")
        if not (line := self._responses.readline()):
            raise ConnectionError("the node closed the connection")
        error, result = json.loads(line)
        if error == "MISSING_LEADER":  # The command was not appended to any log.
            raise Refused(error)
        if error is not None:
            raise RuntimeError(error)
        return result

    def close(self) -> None:
        self._responses.close()
        self._socket.close()


class PySyncObj(MajorityTarget):
    """A replicated dictionary. *folder* holds the version to test, if not the installed one."""

    ports = ("peer", "client")
    rate = 50

    def __init__(self, folder: Path | None = None) -> None:
        self._folder = None if folder is None else Path(folder).absolute()

    def version(self) -> str:
        path = sys.path if self._folder is None else [str(self._folder)]
        for distribution in distributions(name="pysyncobj", path=path):
            return distribution.version
        if self._folder is None:
            raise missing_library("pysyncobj")
        raise TargetError(
            f"PySyncObj is not in {self._folder}; install it: "
            + install_command("--target", str(self._folder), "pysyncobj==VERSION")
        )

    def environment(self, me: Node) -> dict[str, str]:
        return {} if self._folder is None else {"PYTHONPATH": str(self._folder)}

    def commands(self, me: Node, nodes: Sequence[Node]) -> list[list[str]]:
        listen = [f"{me.host}:{me.listen[port]}" for port in ("client", "peer")]
        peers = [node for node in nodes if node != me]
        public = [f"{node.host}:{node.public['peer']}" for node in (me, *peers)]
        # Without -P, the program would import this file instead of the library.
        return [[sys.executable, "-P", str(PROGRAM), *listen, *public]]

    def client(self, node: Node) -> Client:
        return Client(node)

    def leader(self, nodes: Sequence[Node]) -> Node | None:
        leaders = {}
        for node in nodes:
            with suppress(OSError), closing(Client(node, timeout=1)) as client:
                if (term := client.call("term_as_leader")) is not None:
                    leaders[term] = node
        return leaders[max(leaders)] if leaders else None
