"""`huffleraft token` edits the access file, and preserves the rest of its text."""

import json
import stat
from concurrent.futures import ThreadPoolExecutor
from contextlib import redirect_stdout
from hashlib import sha256
from pathlib import Path

import pytest

from huffleraft.cli import main
from huffleraft.node.http.access_file import Role, create_token, parse, read_text, revoke
from tests.huffleraft.cli.test_command_line import error_line_of
from tests.support.descriptors import path_of

HANDWRITTEN = """\
# Who may do what.
open = ["/metrics"]

[callers.backup]  # every night
role = "admin"
certificate = "backup.example"
"""


@pytest.fixture
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The default access file."""
    monkeypatch.chdir(tmp_path)
    return tmp_path / "access.toml"


def run_token(capsys: pytest.CaptureFixture[str], *args: str) -> str:
    with pytest.raises(SystemExit) as exited:
        main(["token", *args])
    out, err = capsys.readouterr()
    assert (exited.value.code, err) == (0, "")
    return out


def test_a_token_is_printed_once_and_only_its_hash_is_stored(
    file: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    token = run_token(capsys, "create", "app", "--role", "write", "--prefix", 'a"\\é/').strip()

    name, _, secret = token.partition(".")
    assert name == "app"
    assert len(secret) == 43  # 32 bytes
    text = file.read_text("utf-8")
    assert secret not in text
    assert sha256(token.encode()).hexdigest() in text
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    assert list(file.parent.iterdir()) == [file]
    listed = {"name": "app", "role": "write", "prefix": 'a"\\é/', "certificate": None}
    assert json.loads(run_token(capsys, "list", "-o", "json")) == [listed]
    assert json.loads(run_token(capsys, "list", "-o", "jsonl")) == listed


def test_the_rest_of_the_file_is_preserved(file: Path, capsys: pytest.CaptureFixture[str]) -> None:
    link, file = file, file.with_name("kept.toml")
    link.symlink_to(file)
    file.write_text(HANDWRITTEN)
    file.chmod(0o640)  # as if owned by root, and read by the node through its group
    for name in ("a", "ab", "b"):
        run_token(capsys, "create", name, "--role", "read")
    assert [row.split()[0] for row in run_token(capsys, "list").splitlines()] == [
        *("NAME", "a", "ab", "b", "backup")
    ]

    for name in ("a", "b", "ab"):
        run_token(capsys, "revoke", name)

    assert file.read_text().strip() == HANDWRITTEN.strip()
    assert link.is_symlink()
    assert stat.S_IMODE(file.stat().st_mode) == 0o640
    run_token(capsys, "revoke", "backup")
    assert run_token(capsys, "list").split() == ["NAME", "ROLE", "PREFIX", "CERTIFICATE"]


def test_a_change_is_synced_so_that_it_survives_a_power_loss(
    file: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    synced = []

    def fsync(opened: int) -> None:
        synced.append((path_of(opened, file.parent), file.exists()))

    monkeypatch.setattr("os.fsync", fsync)
    create_token(file, "app", Role.READ, "")

    assert synced[0][0].parent == file.parent
    assert synced[1:] == [(file.parent, True)]


def test_concurrent_commands_lose_no_change(file: Path) -> None:
    names = [f"a{number}" for number in range(16)]
    with ThreadPoolExecutor(8) as threads:
        list(threads.map(lambda name: create_token(file, name, Role.READ, ""), names))
        list(threads.map(lambda name: revoke(file, name), names[1:]))

    assert list(parse(file, read_text(file)).callers) == names[:1]


def test_an_invalid_command_changes_nothing(file: Path, capsys: pytest.CaptureFixture[str]) -> None:
    hidden = HANDWRITTEN + f"[callers]\nodd = {{role = 'read', token-sha256 = '{'0' * 64}'}}\n"
    hidden = hidden.replace("[callers.backup]  # every night", "[callers.'backup']")
    for text, message, *args in (
        ("", "is not a valid caller name", "create", "a.b", "--role", "read"),
        ("", "is not a valid caller name", "create", "a\n", "--role", "read"),
        ("", "the prefix is invalid", "create", "a", "--role", "read", "--prefix", "\udcff"),
        (HANDWRITTEN, "already has a caller backup", "create", "backup", "--role", "read"),
        (HANDWRITTEN, "has no caller app; its callers are: backup", "revoke", "app"),
        (HANDWRITTEN + "[", "is not a valid access file", "create", "app", "--role", "read"),
        (hidden.partition("[callers]")[0], "remove it by hand", "revoke", "backup"),
    ):
        file.write_text(text)
        assert message in error_line_of(capsys, 16, "token", *args)
        assert file.read_text() == text
    file.unlink()
    assert "cannot be read" in error_line_of(capsys, 16, "token", "list")
    assert "cannot be written: No such file" in error_line_of(
        capsys, 16, "token", "create", "a", "--role", "read", "--file", "nowhere/access.toml"
    )
    assert "'boss' is not one of" in error_line_of(
        capsys, 2, "token", "create", "a", "--role", "boss"
    )


def test_a_file_at_standard_output_is_made_private_before_it_gets_the_token(file: Path) -> None:
    (saved := file.with_name("ops.token")).touch()
    saved.chmod(0o666)
    with saved.open("w") as output, redirect_stdout(output), pytest.raises(SystemExit):
        main(["token", "create", "ops", "--role", "admin"])
    assert saved.read_text().startswith("ops.")
    assert stat.S_IMODE(saved.stat().st_mode) == 0o600
