"""`huffleraft cluster backup` and `huffleraft restore`, as a shell has them."""

import json
import signal
import socket
import stat
from pathlib import Path

import pytest

from huffleraft import errors
from huffleraft.cli.cluster import members as cluster_members
from huffleraft.client.backup_requests import BackupClient
from huffleraft.store.inspection import inspect
from tests.huffleraft.cli.test_cluster_members import Shell, shell
from tests.support.nodes import FAST, alone, ask, founded, knows_a_leader
from tests.support.processes import PATIENCE, Running, run_for_text

__all__ = ["shell"]  # a fixture


def done(*args: str | Path) -> str:
    run = run_for_text(*map(str, args))
    assert run.returncode == 0, run.stderr
    return run.stdout


@pytest.mark.long
def test_a_restored_cluster_grows_and_refuses_nodes_of_the_old_one(tmp_path: Path) -> None:
    file, first, second = tmp_path / "file", *founded(2, tmp_path).addresses.values()
    with alone(tmp_path / "old") as (_, old):
        assert ask("PUT", f"http://{old}/v1/kv/k", b"1")[0] == 200
        told = json.loads(done("cluster", "backup", file, "--endpoints", old, "-o", "json"))
        assert told["bytes"] == file.stat().st_size
        assert stat.S_IMODE(file.stat().st_mode) == 0o600
        assert not list((tmp_path / "old" / "snapshots").iterdir())
        assert ask("GET", f"http://{old}/v1/backup")[0] == 404
        done("restore", file, "--data-dir", tmp_path / "new", "--id", "n1")

        serve = ("serve", "--data-dir", tmp_path / "new", "--listen", first, *FAST)
        join = ("serve", "--data-dir", tmp_path / "n2", "--listen", second, "--join", first, *FAST)
        with Running(*serve) as restored:
            restored.line(knows_a_leader)
            assert ask("GET", f"http://{first}/v1/kv/k") == (200, b"1")
            with Running(*join) as joined:
                joined.ready()
                done("cluster", "join", second, "--endpoints", first)
                assert ask("PUT", f"http://{second}/v1/kv/k?leader=forward", b"2")[0] == 200

                refused = run_for_text("cluster", "join", old, "--endpoints", first)
                assert refused.returncode == cluster_members.REFUSED
                assert "keep them apart" in refused.stderr


def test_what_comes_damaged_is_not_kept(shell: Shell, tmp_path: Path) -> None:
    shell.server.store.damages_backups = True

    told = shell.sentence("backup", str(tmp_path / "file"), code=1)

    assert "snapshot is damaged" in told
    assert not list(tmp_path.iterdir())


def test_a_node_without_room_for_the_copy_is_asked_once(shell: Shell, tmp_path: Path) -> None:
    shell.server.store.error = errors.StorageFull("data")

    told = shell.sentence("backup", str(tmp_path / "file"), code=cluster_members.NO_EFFECT)

    assert "after 1 request (storage-full)" in told
    assert "no space left for data" in told


def test_a_former_backup_stays_until_the_next_is_whole(shell: Shell, tmp_path: Path) -> None:
    file = tmp_path / "file"
    file.write_bytes(b"former")
    shell.server.store.damages_backups = True
    shell.sentence("backup", str(file), code=1)
    assert file.read_bytes() == b"former"

    shell.server.store.damages_backups = False
    assert shell.document("backup", str(file))
    assert file.read_bytes().startswith(b"huffleraft backup\n")


def test_programs_are_told_by_lines_too(shell: Shell, tmp_path: Path) -> None:
    code, out, _ = shell.run("backup", str(tmp_path / "file"), "-o", "jsonl")
    assert (code, json.loads(out)["file"]) == (0, str(tmp_path / "file"))


def test_a_copy_whose_place_another_has_taken_is_missed(shell: Shell) -> None:
    with BackupClient(shell.server.address) as client:
        made = client.make_backup()
        assert len(client.read_backup(made, 10) or b"") == made.size - 10
        client.set("a", b"1")
        newer = client.make_backup()
        assert client.read_backup(made, 10) is None
        client.drop_backup(made)
        assert client.read_backup(newer, 10)


def test_a_place_that_cannot_be_written_is_told(shell: Shell, tmp_path: Path) -> None:
    told = shell.sentence("backup", str(tmp_path / "missing" / "file"), code=1)

    assert "No such file or directory" in told


@pytest.mark.long
@pytest.mark.parametrize("sent, code", [(signal.SIGINT, 130), (signal.SIGTERM, 143)])
def test_a_signal_leaves_nothing(tmp_path: Path, sent: signal.Signals, code: int) -> None:
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(PATIENCE)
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

    def told(*more: str, code: int) -> str:
        run = run_for_text(*map(str, command), *more)
        assert run.returncode == code, run.stderr
        return run.stderr

    with alone(old) as (running, address):
        for number in range(20):
            assert ask("PUT", f"http://{address}/v1/kv/k{number}", b"1")[0] == 200
        assert "is in use by process" in told("--force", code=10)
        assert ask("PUT", f"http://{address}/v1/kv/last", b"1")[0] == 200
        running.send(signal.SIGKILL)
        running.end()
    before = inspect(old)
    last = before.holds.entries[-1].id
    assert before.holds.last_applied < last.index  # the last one stands in the log alone

    assert f"ends with term {last.term}, index {last.index}," in told(code=1)
    assert not new.exists()
    told("--force", code=0)

    assert inspect(new).keys == 21
    assert inspect(old) == before
    assert sorted(one.name for one in tmp_path.iterdir()) == ["new", "old"]


@pytest.mark.long
def test_one_source_is_named(tmp_path: Path) -> None:
    for source in ([], [str(tmp_path / "file"), "--from-data-dir", str(tmp_path)]):
        run = run_for_text("restore", *source, "--data-dir", str(tmp_path / "new"))
        assert run.returncode == 2
        assert "give either a backup FILE or --from-data-dir" in run.stderr
