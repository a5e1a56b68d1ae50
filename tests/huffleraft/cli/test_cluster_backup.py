"""The commands `huffleraft cluster backup` and `huffleraft restore`."""

import json
import signal
import socket
import stat
from pathlib import Path

import pytest

from huffleraft import errors
from huffleraft.cli.cluster import members as cluster_members
from huffleraft.client.backup_requests import BackupClient
from huffleraft.node.store.inspection import inspect
from tests.huffleraft.cli.test_cluster_members import Shell, shell
from tests.support.nodes import FAST, alone, ask, knows_a_leader, make_layout
from tests.support.processes import TIMEOUT, Running, run_for_text

__all__ = ["shell"]  # a fixture


def run_ok(*args: str | Path) -> str:
    run = run_for_text(*map(str, args))
    assert run.returncode == 0, run.stderr
    return run.stdout


@pytest.mark.long
def test_a_restored_cluster_grows_and_refuses_nodes_of_the_old_one(tmp_path: Path) -> None:
    file, first, second = tmp_path / "file", *make_layout(2, tmp_path).addresses.values()
    with alone(tmp_path / "old") as (_, old):
        assert ask("PUT", f"http://{old}/v1/kv/k", b"1")[0] == 200
        document = json.loads(run_ok("cluster", "backup", file, "--endpoints", old, "-o", "json"))
        assert document["bytes"] == file.stat().st_size
        assert stat.S_IMODE(file.stat().st_mode) == 0o600
        assert not list((tmp_path / "old" / "snapshots").iterdir())
        assert ask("GET", f"http://{old}/v1/backup")[0] == 404
        run_ok("restore", file, "--data-dir", tmp_path / "new", "--id", "n1")

        serve = ("serve", "--data-dir", tmp_path / "new", "--listen", first, *FAST)
        join = ("serve", "--data-dir", tmp_path / "n2", "--listen", second, "--join", first, *FAST)
        with Running(*serve) as restored:
            restored.line(knows_a_leader)
            assert ask("GET", f"http://{first}/v1/kv/k") == (200, b"1")
            with Running(*join) as joined:
                joined.ready()
                run_ok("cluster", "join", second, "--endpoints", first)
                assert ask("PUT", f"http://{second}/v1/kv/k?leader=forward", b"2")[0] == 200

                refused = run_for_text("cluster", "join", old, "--endpoints", first)
                assert refused.returncode == cluster_members.REFUSED
                assert "keep them apart" in refused.stderr


def test_a_backup_that_arrives_damaged_is_not_kept(shell: Shell, tmp_path: Path) -> None:
    shell.server.store.damages_backups = True

    message = shell.error_line("backup", str(tmp_path / "file"), code=1)

    assert "snapshot is damaged" in message
    assert not list(tmp_path.iterdir())


def test_a_node_without_space_for_the_snapshot_is_not_retried(shell: Shell, tmp_path: Path) -> None:
    shell.server.store.error = errors.StorageFull("data")

    message = shell.error_line("backup", str(tmp_path / "file"), code=cluster_members.NO_EFFECT)

    assert "after 1 request (storage-full)" in message
    assert "no space left for data" in message


def test_an_earlier_backup_stays_until_the_next_is_complete(shell: Shell, tmp_path: Path) -> None:
    file = tmp_path / "file"
    file.write_bytes(b"former")
    shell.server.store.damages_backups = True
    shell.error_line("backup", str(file), code=1)
    assert file.read_bytes() == b"former"

    shell.server.store.damages_backups = False
    assert shell.document("backup", str(file))
    assert file.read_bytes().startswith(b"huffleraft backup\n")


def test_a_backup_can_be_reported_as_json_lines(shell: Shell, tmp_path: Path) -> None:
    code, out, _ = shell.run("backup", str(tmp_path / "file"), "-o", "jsonl")
    assert (code, json.loads(out)["file"]) == (0, str(tmp_path / "file"))


def test_a_backup_that_a_newer_one_has_replaced_can_no_longer_be_read(shell: Shell) -> None:
    with BackupClient(shell.server.address) as client:
        made = client.make_backup()
        assert len(client.read_backup(made, 10) or b"") == made.size - 10
        client.set("a", b"1")
        newer = client.make_backup()
        assert client.read_backup(made, 10) is None
        client.drop_backup(made)
        assert client.read_backup(newer, 10)


def test_an_unwritable_destination_is_reported(shell: Shell, tmp_path: Path) -> None:
    message = shell.error_line("backup", str(tmp_path / "missing" / "file"), code=1)

    assert "No such file or directory" in message


@pytest.mark.long
@pytest.mark.parametrize("sent, code", [(signal.SIGINT, 130), (signal.SIGTERM, 143)])
def test_a_signal_leaves_no_partial_file(tmp_path: Path, sent: signal.Signals, code: int) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(TIMEOUT)
        endpoint = f"127.0.0.1:{silent.getsockname()[1]}"
        command = ("cluster", "backup", tmp_path / "file", "--endpoints", endpoint)
        with Running(*command) as running, silent.accept()[0]:
            running.send(sent)
            assert running.end() == code, running.report()
    assert not list(tmp_path.iterdir())


@pytest.mark.long
def test_a_survivor_becomes_a_new_cluster_with_all_that_its_log_holds(tmp_path: Path) -> None:
    old, new = tmp_path / "old", tmp_path / "new"
    command = ("restore", "--from-data-dir", old, "--data-dir", new, "--id", "n1")

    def restore(*more: str, code: int) -> str:
        run = run_for_text(*map(str, command), *more)
        assert run.returncode == code, run.stderr
        return run.stderr

    with alone(old) as (running, address):
        for number in range(20):
            assert ask("PUT", f"http://{address}/v1/kv/k{number}", b"1")[0] == 200
        assert "is in use by process" in restore("--force", code=10)
        assert ask("PUT", f"http://{address}/v1/kv/last", b"1")[0] == 200
        running.send(signal.SIGKILL)
        running.end()
    before = inspect(old)
    last = before.holds.entries[-1].id
    assert before.holds.last_applied < last.index  # the last entry is only in the log

    assert f"ends with term {last.term}, index {last.index}," in restore(code=1)
    assert not new.exists()
    restore("--force", code=0)

    assert inspect(new).keys == 21
    assert inspect(old) == before
    assert sorted(one.name for one in tmp_path.iterdir()) == ["new", "old"]


@pytest.mark.long
def test_restore_needs_exactly_one_source(tmp_path: Path) -> None:
    for source in ([], [str(tmp_path / "file"), "--from-data-dir", str(tmp_path)]):
        run = run_for_text("restore", *source, "--data-dir", str(tmp_path / "new"))
        assert run.returncode == 2
        assert "give either a backup FILE or --from-data-dir" in run.stderr
