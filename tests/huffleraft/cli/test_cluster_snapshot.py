"""`huffleraft cluster snapshot` shortens a node's log, and shrinks its directory."""

import json
from pathlib import Path

import pytest

from tests.huffleraft.cli.test_cluster_members import Shell, shell
from tests.support.nodes import alone, ask, make_layout
from tests.support.processes import run_for_text

__all__ = ["shell"]  # a fixture

MEBIBYTE = 1 << 20


@pytest.mark.full
def test_the_directory_is_smaller_after_a_snapshot(tmp_path: Path) -> None:
    (silent,) = make_layout(1, tmp_path / "none").addresses.values()
    with alone(tmp_path / "node", "--trailing-entries", "2") as (_, address):
        for _ in range(30):
            assert ask("PUT", f"http://{address}/v1/kv/k", bytes(MEBIBYTE))[0] == 200
        command = ("cluster", "snapshot", "-o", "json", "--timeout", "20", "--endpoints")
        run = run_for_text(*command, address)
        assert run.returncode == 0, run.stderr
        (member,) = json.loads(run.stdout)["members"]
        assert member["id"] == "n1"
        assert member["first_index"] > 30
        file = (tmp_path / "node" / "huffleraft.db").stat().st_size
        assert file < member["bytes_after"] < member["bytes_before"] - 5 * MEBIBYTE

        # An unreachable node fails long before the timeout for a snapshot.
        run = run_for_text("cluster", "snapshot", "--endpoints", f"{silent},{address}")
    assert run.returncode == 3
    assert f"no snapshot was taken by {silent}" in run.stderr
    assert [line.split()[0] for line in run.stdout.splitlines()] == ["ID", "-", "n1"]


def test_a_node_in_memory_reports_no_disk_sizes(shell: Shell) -> None:
    code, out, _ = shell.run("snapshot")
    assert code == 0
    assert out.splitlines()[1].split()[-3:] == ["-", "-", "-"]
