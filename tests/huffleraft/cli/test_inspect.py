"""`huffleraft inspect` prints the data of a stopped node, and refuses a running one."""

import json
from pathlib import Path

import pytest

from huffleraft.cli import main
from huffleraft.node.store.directory import WAL
from huffleraft.raftstore.restore.backup import restore_backup
from tests.huffleraft.cli.test_command_line import error_line_of
from tests.huffleraft.node.store import directories
from tests.huffleraft.node.store.directories import flip
from tests.support.nodes import alone, ask, stop

SECRET_KEY, SECRET = "a-private-key", b"a private value"


@pytest.fixture(scope="module")
def stopped(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The directory of a node that has stored one key and stopped."""
    path = tmp_path_factory.mktemp("stopped")
    with alone(path) as (running, address):
        assert ask("PUT", f"http://{address}/v1/kv/{SECRET_KEY}", SECRET)[0] == 200
        stop(running)
    return path


def run_inspect(capsys: pytest.CaptureFixture[str], *args: str | Path) -> str:
    """Return the standard output of `inspect ARGS`."""
    with pytest.raises(SystemExit) as exited:
        main(["inspect", *map(str, args)])
    out, err = capsys.readouterr()
    assert (exited.value.code, err) == (0, "")
    return out


@pytest.mark.long
def test_the_log_is_printed_with_ids_kinds_and_sizes(
    stopped: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    lines = run_inspect(capsys, "log", stopped).splitlines()

    assert lines[0].startswith("1:1 ")
    assert "n1" in lines[0]
    assert lines[1] == "2:2 no-op"
    assert lines[4].startswith("5:2 ")
    assert lines[4].endswith("B")

    entries = [
        json.loads(line) for line in run_inspect(capsys, "log", stopped, "-o", "json").splitlines()
    ]
    assert [entry["index"] for entry in entries] == [1, 2, 3, 4, 5]
    kinds = ["configuration", "no-op", "configuration", "configuration", "command"]
    assert [entry["kind"] for entry in entries] == kinds
    assert entries[3]["configuration"]["identities"]["cluster"]["is_final"]
    assert entries[0]["configuration"]["voters"] == ["n1"]


@pytest.mark.parametrize("form", ["table", "json", "jsonl"])
def test_keys_and_values_are_printed_only_on_request(
    form: str, stopped: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    shown = "YSBwcml2YXRlIHZhbHVl" if form != "table" else repr(SECRET)

    plain = run_inspect(capsys, "log", stopped, "-o", form)
    assert SECRET_KEY not in plain
    assert shown not in plain
    whole = run_inspect(capsys, "log", stopped, "-o", form, "--values")
    assert SECRET_KEY in whole
    assert shown in whole


def test_the_state_is_printed(stopped: Path, capsys: pytest.CaptureFixture[str]) -> None:
    state = json.loads(run_inspect(capsys, "state", stopped, "-o", "json"))

    assert (state["node_id"], state["boot"], state["last_applied"]) == ("n1", 1, 5)
    assert state["vote"] == {"current_term": 2, "voted_for": "n1"}
    assert state["base"] == {"term": 0, "index": 0}
    assert (state["keys"], state["sessions"]) == (1, 0)
    assert state["files"]["huffleraft.db"] > 0

    table = dict(line.split("  ", 1) for line in run_inspect(capsys, "state", stopped).splitlines())
    assert table["last_applied"].strip() == "5"
    assert SECRET_KEY not in str(table)


def test_an_intact_directory_is_reported_as_such(
    stopped: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run_inspect(capsys, "verify", stopped).splitlines()[-1].split() == [
        "verdict",
        "no",
        "corruption",
        "found",
    ]
    report = json.loads(run_inspect(capsys, "verify", stopped, "-o", "json"))
    assert (report["sound"], report["gap"]) == (True, None)


@pytest.mark.long
@pytest.mark.parametrize("cut", [0, 1, 4120, 5000])
def test_after_a_crash_the_end_of_the_write_ahead_log_is_said_to_be_unchecked(
    cut: int, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    directories.crashed(tmp_path)
    image = tmp_path / "image"
    data = (image / WAL).read_bytes()
    (image / WAL).write_bytes(data[: len(data) - cut])

    report = json.loads(run_inspect(capsys, "verify", image, "-o", "json"))

    assert "cannot tell whether the end of the write-ahead log is missing" in report["gap"]
    assert f"passed in part: {report['gap']}" in run_inspect(capsys, "verify", image)


def test_damage_is_reported_with_its_file_and_position(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    directories.crashed(tmp_path)
    flip(tmp_path / "image", WAL, 32 + 2 * 4120 + 50, 1)

    message = error_line_of(capsys, 11, "inspect", "verify", tmp_path / "image")
    assert f"{WAL} is damaged at frame 3" in message
    with pytest.raises(SystemExit) as exited:
        main(["inspect", "verify", str(tmp_path / "image"), "-o", "json"])
    assert exited.value.code == 11
    wrong = json.loads(capsys.readouterr().out)
    assert (wrong["sound"], wrong["file"], wrong["where"]) == (False, WAL, "frame 3")


@pytest.mark.long
@pytest.mark.parametrize("command", ["log", "state", "verify"])
def test_a_directory_that_is_in_use_or_not_a_nodes_is_refused(
    command: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with alone(tmp_path / "node") as (running, _):
        message = error_line_of(capsys, 10, "inspect", command, tmp_path / "node")
        assert f"in use by process {running.process.pid}" in message
        stop(running)

    message = error_line_of(capsys, 16, "inspect", command, tmp_path)
    assert "is not a node's data directory" in message


@pytest.mark.long
@pytest.mark.parametrize(
    "name, text, code",
    [
        ("entries-lost.txt", "no evidence", 24),
        ("entries-lost.txt", '{"why":"","entry":{"term":2,"index":6}}', 24),
        ("entries-lost.txt", '{"why":"","entry":{"term":2,"index":5}}', 0),
        ("entries-lost.txt", 'witness {"why":"","held":{"term":2,"index":5}}', 26),
        ("entries-lost.txt", 'witness {"why":"","held":{"term":2,"index":6}}', 0),
        ("other-cluster.txt", "", 0),
    ],
)
def test_verify_fails_while_a_mark_applies(name, text, code, stopped, tmp_path, capsys):
    node = directories.copy(stopped, tmp_path / "node")
    (node / name).write_text(text)
    with pytest.raises(SystemExit) as exited:
        main(["inspect", "verify", str(node), "-o", "json"])
    assert exited.value.code == code
    assert bool(json.loads(capsys.readouterr().out)["mark"]) == bool(code)
    assert (node / name).exists()


def test_verify_fails_for_a_damaged_dispute(stopped, tmp_path, capsys):
    node = directories.copy(stopped, tmp_path / "node")
    (node / "disputed.json").write_text("{")
    assert "disputed.json" in error_line_of(capsys, 11, "inspect", "verify", node)


def test_verify_fails_for_a_restored_node_that_has_met_another_cluster(tmp_path, capsys):
    restore_backup(Path(__file__).parents[1] / "raftstore" / "backup-1", tmp_path, "n3")
    (tmp_path / "other-cluster.txt").touch()
    assert "other-cluster.txt" in error_line_of(capsys, 13, "inspect", "verify", tmp_path)
