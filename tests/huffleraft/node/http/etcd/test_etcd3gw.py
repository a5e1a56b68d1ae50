"""Runs the unmodified tests of the client etcd3gw, a third of them against each node."""

from __future__ import annotations

import os
import re
import sys
from importlib.util import find_spec
from pathlib import Path

import anyio
import pytest

from huffleraft import RaftStore
from tests.huffleraft.raftstore.stores import STABLE, TIMEOUT, stores

pytestmark = pytest.mark.anyio

MODULE = "etcd3gw.tests.test_etcd3gw"


def names() -> list[str]:
    """Read the tests' names from their source, because an import contacts etcd's usual port."""
    spec = find_spec(MODULE)
    assert spec is not None
    assert spec.origin is not None
    return re.findall(r"def (test_\w+)", Path(spec.origin).read_text())


@pytest.mark.full
async def test_all_etcd3gw_tests_pass_and_none_is_skipped(tmp_path: Path) -> None:
    wanted = names()
    assert len(wanted) >= 23
    ran: list[int] = []

    async def run(node: RaftStore, tests: list[str]) -> None:
        address = {
            "TOOZ_TEST_HTTP_URL": f"http://{node.advertised}",
            "TOOZ_TEST_ETCD_PORT": node.advertised.rpartition(":")[2],
            "no_proxy": "*",
        }
        command = [sys.executable, "-m", "unittest"]
        command += [f"{MODULE}.TestEtcd3Gateway.{name}" for name in tests]
        done = await anyio.run_process(command, env=os.environ | address, check=False)
        output = done.stderr.decode()
        assert done.returncode == 0, output
        assert "skipped" not in output
        found = re.search(r"Ran (\d+) tests", output)
        assert found is not None, output
        ran.append(int(found[1]))

    async with (
        stores(tmp_path, settings=STABLE, timeout=4 * TIMEOUT) as cluster,
        anyio.create_task_group() as tasks,
    ):
        for number, node in enumerate(cluster.running.values()):
            tasks.start_soon(run, node, wanted[number::3])
    assert sum(ran) == len(wanted)
