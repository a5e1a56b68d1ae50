"""`serve` runs on uvloop where that is installed, and on asyncio's own loop elsewhere."""

import asyncio
import sys
from contextlib import closing

import pytest

from huffleraft.cli.serve.event_loop import new_event_loop
from tests.support.nodes import ALONE, FAST, ask, knows_a_leader, stop
from tests.support.processes import Running


def test_uvloop_is_used_if_it_is_installed():
    uvloop = pytest.importorskip("uvloop")

    with closing(new_event_loop()) as loop:
        assert isinstance(loop, uvloop.Loop)


def test_asyncio_is_used_otherwise(monkeypatch):
    monkeypatch.setitem(sys.modules, "uvloop", None)

    with closing(new_event_loop()) as loop:
        assert isinstance(loop, asyncio.SelectorEventLoop)


@pytest.mark.long
def test_a_node_serves_without_uvloop(tmp_path):
    program = "import sys; sys.modules['uvloop'] = None; from huffleraft.cli import main; main()"

    with Running("serve", "--data-dir", tmp_path, *ALONE, *FAST, module=("-c", program)) as node:
        node.line(knows_a_leader)
        assert ask("PUT", f"http://{node.ready()['listen']}/v1/kv/key", b"value")[0] in {200, 201}
        stop(node)
