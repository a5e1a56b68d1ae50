"""An option comes from its flag, the environment, a file or its default, in that order."""

import json
from pathlib import Path

import pytest

from huffleraft import cli
from huffleraft.cli import main
from huffleraft.cli.common import option_sources
from huffleraft.cli.common.options import ElectionBounds
from huffleraft.cli.serve.commands import serve
from huffleraft.node.settings import NodeSettings
from huffleraft.raftstore.restore.backup import restore_backup
from tests.huffleraft.cli.test_command_line import error_line_of
from tests.huffleraft.raftstore.test_restoring import GOLDEN
from tests.support.nodes import NOWHERE, ask, first_port, knows_a_leader, stop
from tests.support.processes import Running


@pytest.fixture
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A file with a node's options, in the current directory."""
    monkeypatch.chdir(tmp_path)
    path = Path("node.toml")
    path.write_text('id = "n1"\nheartbeat-ms = 80\nrequest-timeout = 3\nelection-ms = "500-900"\n')
    return path


def config_show(capsys: pytest.CaptureFixture[str], *args: str | Path) -> str:
    with pytest.raises(SystemExit) as exited:
        main(["config", "show", *map(str, args)])
    out, err = capsys.readouterr()
    assert (exited.value.code, err) == (0, "")
    return out


def test_each_source_overrides_the_ones_below_it(
    file: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("HUFFLERAFT_ID", "n2")
    monkeypatch.setenv("HUFFLERAFT_HEARTBEAT_MS", "70")
    out = config_show(capsys, "--origin", "-o", "json", "--config", file, "--id", "n3")
    output = json.loads(out)

    assert output["id"] == {"value": "n3", "origin": "flag", "from": "--id"}
    heartbeat = {"value": 70, "origin": "environment", "from": "HUFFLERAFT_HEARTBEAT_MS"}
    assert output["heartbeat-ms"] == heartbeat
    assert output["election-ms"] == {"value": "500-900", "origin": "file", "from": "node.toml"}
    assert output["request-timeout"] == {"value": 3.0, "origin": "file", "from": "node.toml"}
    assert output["backend"] == {"value": "asyncio", "origin": "default", "from": None}


def test_the_table_shows_values_and_origins(file: Path, capsys: pytest.CaptureFixture[str]) -> None:
    rows = [line.split() for line in config_show(capsys, "--origin", "--config", file).splitlines()]

    assert rows[0] == ["OPTION", "VALUE", "ORIGIN"]
    assert ["heartbeat-ms", "80", "node.toml"] in rows
    assert ["data-dir", "-", "default"] in rows
    assert ["nodes", "-", "default"] in [
        line.split() for line in config_show(capsys, "--origin", "--for", "dev").splitlines()
    ]


def test_the_join_options_can_come_from_a_file_and_from_the_environment(
    file: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    file.write_text("join = 'a:1, b:2'\nlearner = true\n")
    output = json.loads(config_show(capsys, "--origin", "-o", "json", "--config", file))
    assert output["join"] == {"value": "a:1,b:2", "origin": "file", "from": "node.toml"}
    assert output["learner"] == {"value": True, "origin": "file", "from": "node.toml"}

    monkeypatch.setenv("HUFFLERAFT_JOIN", "c:3")
    output = json.loads(config_show(capsys, "-o", "json", "--config", file))
    assert (output["join"], output["bootstrap"]) == ("c:3", None)


def test_join_together_with_bootstrap_is_reported_with_the_source_of_each(
    file: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    file.write_text("id = 'n1'\nbootstrap = 'n1=127.0.0.1:7301'\n")
    monkeypatch.setenv("HUFFLERAFT_JOIN", "127.0.0.1:7302")

    message = error_line_of(capsys, 16, "serve", "--data-dir", "data", "--config", file)
    assert "cannot both join a cluster" in message
    assert "HUFFLERAFT_JOIN sets join" in message
    assert "node.toml sets id, bootstrap" in message


@pytest.mark.parametrize("name", ["serve", "dev"])
def test_every_option_of_a_command_has_a_variable_and_a_row(
    name: str, capsys: pytest.CaptureFixture[str]
) -> None:
    command = cli.app.get_command(None, name)
    output = json.loads(config_show(capsys, "--for", name, "-o", "json"))

    options = [one for one in command.params if one.param_type_name == "option"]
    assert [option_sources.setting_key(one) for one in options] == list(output)
    assert all(str(one.envvar).startswith("HUFFLERAFT_") for one in options)
    assert len({one.envvar for one in options}) == len(options)


@pytest.mark.long
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le"])
@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
def test_a_file_may_use_any_line_ending_a_bom_or_utf_16(
    file: Path, capsys: pytest.CaptureFixture[str], encoding: str, end: str
) -> None:
    text = "heartbeat-ms = 80  # schön\ndata-dir = 'données'\n".replace("\n", end)
    file.write_bytes(text.encode(encoding))

    output = json.loads(config_show(capsys, "-o", "json", "--config", file))

    assert (output["heartbeat-ms"], output["data-dir"]) == (80, "données")


def test_a_byte_of_a_legacy_code_page_is_reported_with_its_line(
    file: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file.write_bytes("id = 'n1'\ndata-dir = 'données'\n".encode("latin-1"))

    message = error_line_of(capsys, 16, "serve", "--config", file)
    assert "node.toml, line 2: the byte 0xE9 is not valid UTF-8; save the file as UTF-8" in message


WRONG = [
    ("lissten = 'a'", "node.toml has the key 'lissten', which is not an option of serve"),
    ("listen = 7201", "node.toml has listen = 7201, but the value must be a string"),
    ("listen = '7201'", "node.toml has an invalid value for listen: '7201' is not an address"),
    (
        "heartbeat-ms = '80'",
        "node.toml has heartbeat-ms = '80', but the value must be a whole number",
    ),
    ("join = ['a:1']", "node.toml has join = ['a:1'], but the value must be a string"),
    ("learner = 'yes'", "node.toml has learner = 'yes', but the value must be true or false"),
    (
        "heartbeat-ms = 7.5",
        "node.toml has heartbeat-ms = 7.5, but the value must be a whole number",
    ),
    (
        "heartbeat-ms = true",
        "node.toml has heartbeat-ms = True, but the value must be a whole number",
    ),
    (
        "request-timeout = 'long'",
        "node.toml has request-timeout = 'long', but the value must be a number",
    ),
    ("log-level = 'loud'", "node.toml has an invalid value for log-level: 'loud' is not one of"),
    ("heartbeat-ms = 0", "it must be a number above 0 (node.toml sets heartbeat-ms)"),
    ("[serve]\nid = 'n1'", "node.toml has the key 'serve', which is not an option of serve"),
    ("config = 'more.toml'", "node.toml has the key 'config'"),
    ("id = ", "node.toml is not valid TOML"),
    ("advertise = '0.0.0.0:1'", "0.0.0.0:1 cannot be advertised"),
]


@pytest.mark.long
@pytest.mark.parametrize("text,expected", WRONG)
def test_an_error_in_a_file_is_reported_with_the_file_and_the_key(
    text: str, expected: str, file: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file.write_text(text)

    assert expected in error_line_of(capsys, 16, "serve", "--data-dir", "data", "--config", file)
    assert not Path("data").exists()


def config_check(capsys: pytest.CaptureFixture[str], *args: str | Path) -> tuple[object, list[str]]:
    """Return the exit code of `config check`, and its error lines."""
    with pytest.raises(SystemExit) as exited:
        main(["config", "check", *map(str, args)])
    out, err = capsys.readouterr()
    assert not out
    return exited.value.code, err.splitlines()


def test_a_check_reports_each_error_in_a_file_on_its_own_line(
    file: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file.write_text("lissten = 'a'\nid = 'n1'\nlisten = 7201\nheartbeat-ms = 'often'\n")
    code, output = config_check(capsys, "--config", file)
    assert code == 16
    assert [line.partition("not valid: ")[2].partition(";")[0] for line in output] == [
        "node.toml has the key 'lissten', which is not an option of serve",
        "node.toml has listen = 7201, but the value must be a string",
        "node.toml has heartbeat-ms = 'often', but the value must be a whole number",
    ]


def test_a_check_reports_every_contradiction_and_changes_nothing(
    file: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file.write_text("data-dir = 'data'\nlearner = true\nheartbeat-ms = 0\naccess = 'none.toml'\n")
    code, output = config_check(capsys, "--config", file)
    assert code == 16
    problems = ("heartbeat", "--learner", "none.toml")
    for line, expected in zip(output, problems, strict=True):
        assert expected in line
    assert list(file.parent.iterdir()) == [file]


def test_a_check_is_silent_if_a_node_could_start(
    file: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    code, (output,) = config_check(capsys, "--config", file)
    assert (code, "data-dir is not set" in output) == (16, True)
    assert config_check(capsys, "--config", file, "--data-dir", "data", "--create") == (0, [])
    assert list(file.parent.iterdir()) == [file]


@pytest.mark.long
def test_a_check_reports_that_the_directory_belongs_to_another_node(
    file: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    restore_backup(GOLDEN, file.parent / "data", "n1")
    code, (output,) = config_check(capsys, "--data-dir", file.parent / "data", "--id", "n2")
    assert (code, "n1" in output, "n2" in output) == (16, True, True)
    assert config_check(capsys, "--data-dir", file.parent / "data", "--id", "n1") == (0, [])


def test_a_value_out_of_range_is_reported_with_the_file_and_the_key(
    file: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file.write_text("nodes = 12")

    message = error_line_of(capsys, 16, "dev", "--config", file)
    assert "node.toml has an invalid value for nodes" in message
    assert "9" in message


def test_a_missing_file_is_reported(file: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file.unlink()

    message = error_line_of(capsys, 16, "serve", "--data-dir", "data", "--config", file)
    assert "node.toml cannot be read: No such file or directory" in message


def test_a_contradiction_names_where_each_side_comes_from(
    file: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("HUFFLERAFT_HEARTBEAT_MS", "700")

    message = error_line_of(capsys, 16, "serve", "--data-dir", "data", "--config", file)
    assert "the heartbeat (0.7 s) must be shorter" in message
    assert "HUFFLERAFT_HEARTBEAT_MS sets heartbeat-ms" in message
    assert "node.toml sets id, election-ms, request-timeout" in message


def test_an_invalid_variable_is_reported_with_its_name(
    file: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("HUFFLERAFT_LISTEN", "here")

    message = error_line_of(capsys, 2, "serve", "--data-dir", "data")
    assert "HUFFLERAFT_LISTEN" in message


def test_the_defaults_of_serve_are_those_of_a_node() -> None:
    defaults = {one.name: one.default for one in serve.params}
    node = NodeSettings()

    assert defaults["heartbeat_ms"] == node.heartbeat * 1000
    bounds = ElectionBounds(round(node.election_min * 1000), round(node.election_max * 1000))
    assert defaults["election_ms"] == str(bounds)
    assert defaults["request_timeout"] == node.request_timeout


@pytest.mark.long
def test_a_node_can_be_configured_by_a_file_alone(tmp_path: Path) -> None:
    file = tmp_path / "node.toml"
    file.write_text(
        f'data-dir = "{tmp_path / "data"}"\nid = "n1"\nlisten = "127.0.0.1:0"\n'
        f'bootstrap = "n1={NOWHERE}"\ncreate = true\n'
        'heartbeat-ms = 60\nelection-ms = "400-800"\n'
    )
    with Running("serve", env={"HUFFLERAFT_CONFIG": str(file)}) as running:
        address = running.ready()["listen"]
        running.line(knows_a_leader)
        assert ask("PUT", f"http://{address}/v1/kv/a", b"1")[0] == 200
        stop(running)


@pytest.mark.long
def test_the_nodes_of_dev_do_not_inherit_its_option_variables(tmp_path: Path) -> None:
    """A variable meant for one node would give all of them that identity, or stop their start."""
    env = {"HUFFLERAFT_ADVERTISE": "10.9.8.7:1", "HUFFLERAFT_NODES": "1"}
    with Running("dev", first_port(1), "--data-dir", tmp_path, env=env) as running:
        running.line("the cluster is ready")
        assert not any("n2 listens" in line for line in running.out)
        stop(running)
