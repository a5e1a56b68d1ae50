"""`huffleraft cluster snapshot` makes a node's log short, and its directory small."""

import json
from pathlib import Path

import pytest

from tests.huffleraft.cli.test_cluster_members import Shell, shell
from tests.support.nodes import alone, ask, founded
from tests.support.processes import run_for_text

__all__ = ["shell"]  # a fixture

MEBIBYTE = 1 << 20


@pytest.mark.long
def test_the_directory_takes_less_than_before(tmp_path: Path) -> None:
    (silent,) = founded(1, tmp_path / "none").addresses.values()
    with alone(tmp_path / "node", "--trailing-entries", "2") as (_, address):
        for _ in range(30):
            assert ask("PUT", f"http://{address}/v1/kv/k", bytes(MEBIBYTE))[0] == 200
        command = ("cluster", "snapshot", "-o", "json", "--timeout", "20", "--endpoints")
        run = run_for_text(*command, address)
        assert run.returncode == 0, run.stderr
        (told,) = json.loads(run.stdout)["members"]
        assert told["id"] == "n1"
        assert told["first_index"] > 30
        file = (tmp_path / "node" / "huffleraft.db").stat().st_size
        assert file < told["bytes_after"] < told["bytes_before"] - 5 * MEBIBYTE

        # Whoever is not there is given up long before a snapshot would be.
        run = run_for_text("cluster", "snapshot", "--endpoints", f"{silent},{address}")
    assert run.returncode == 3
    assert f"no snapshot was taken by {silent}" in run.stderr
    assert [line.split()[0] for line in run.stdout.splitlines()] == ["ID", "-", "n1"]


def test_a_node_in_memory_does_not_know_what_it_takes(shell: Shell) -> None:
    code, out, _ = shell.run("snapshot")
    assert code == 0
    assert out.splitlines()[1].split()[-3:] == ["-", "-", "-"]
