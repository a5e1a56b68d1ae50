"""Inputs for the commands that check a cluster, a node's files or its configuration."""

import socket
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from huffleraft import RaftStore
from huffleraft.node.store.directory import WAL
from tests.huffleraft.raftstore.test_restoring import GOLDEN
from tests.support.nodes import alone, make_layout
from tests.support.processes import Running
from tests.verdicts.rows import FAIL, IN_PART, PASS, Cell, Inputs


def _no_node():
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        yield ["--endpoints", f"127.0.0.1:{unused.getsockname()[1]}"]


def _without_elections(running):
    """Start so many of two initial members, whose election timeouts outlast the test."""
    layout = make_layout(2, Path().absolute())
    with ExitStack() as stack:
        for node, address in list(layout.addresses.items())[:running]:
            options = ("--id", node, "--listen", address, "--data-dir", Path(node).absolute())
            slow = ("--bootstrap", layout.bootstrap, "--election-ms", "300000-600000")
            stack.enter_context(Running("serve", *options, *slow)).ready()
        yield ["--endpoints", layout.addresses["n1"]]


def _one_member_named_twice():
    with RaftStore.open("node", listen="127.0.0.1:0", create=True) as store:
        store.set("key", b"")
        yield ["--endpoints", f"{store.address},{store.address}"]


CLUSTERS = Inputs(
    nothing=Cell(_no_node),
    half=Cell(partial(_without_elections, 1), tier="long"),
    idle=Cell(partial(_without_elections, 2), tier="long"),
    unusual=Cell(_one_member_named_twice, tier="long"),
)
CLUSTERS_FOR_STATUS = CLUSTERS.expecting(
    FAIL, "it asks for a leader that responds, and there is none", "nothing", "half", "idle"
)


def _killed_node():
    with alone(Path("node").absolute()):
        return ["node"]


def _without_its_write_ahead_log():
    _killed_node()
    Path("node", WAL).unlink()
    return ["node"]


def _unused_node():
    with RaftStore.open("node", listen="127.0.0.1:0", create=True):
        return ["node"]


_DAMAGED = "the missing half is the damage that it looks for"
DIRECTORIES = Inputs(
    nothing=Cell(lambda: ["."]),
    half=Cell(_without_its_write_ahead_log, FAIL, _DAMAGED, "long"),
    idle=Cell(_unused_node, PASS, "its files are sound, and the report shows 0 keys", "long"),
    unusual=Cell(_killed_node, IN_PART, "its write-ahead log may have been longer", "long"),
)


def _file(data):
    Path("a file").write_bytes(data)
    return ["a file"]


BACKUPS = Inputs(
    nothing=Cell(lambda: _file(b"")),
    half=Cell(lambda: _file(GOLDEN.read_bytes()[: GOLDEN.stat().st_size // 2]), FAIL, _DAMAGED),
    idle=Cell(_unused_node, tier="long"),
    unusual=Cell(lambda: _file(GOLDEN.read_bytes())),  # from an older release
)

CONFIGURATIONS = Inputs(
    nothing=Cell(lambda: _file(b""), FAIL, "a node cannot start without a data directory"),
    half=Cell(lambda: _file(b"data-dir = 'n1'"), IN_PART, "--create belongs on the command line"),
    idle=Cell(lambda: _file(b"data-dir = 'n1'\ncreate = false"), FAIL, "it can never start"),
    unusual=Cell(lambda: _file(b"# \xc3\xa9\r\n'data-dir' = '''n 1'''\r\ncreate = true")),
)
