"""`huffleraft token` edits the access file, and preserves the rest of its text."""

import errno
import json
import stat
from concurrent.futures import ThreadPoolExecutor
from contextlib import redirect_stdout
from hashlib import sha256
from itertools import product
from pathlib import Path

import pytest

from huffleraft.cli import main
from huffleraft.errors import ConfigurationInvalid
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


def test_a_mount_of_the_file_shows_every_edit(file: Path) -> None:
    file.write_text(HANDWRITTEN)
    mounted = file.with_name("mounted")
    mounted.hardlink_to(file)  # like a mount and an ACL, a link belongs to the inode
    create_token(file, "app", Role.READ, "")
    revoke(file, "backup")
    assert list(parse(mounted, read_text(mounted)).callers) == ["app"]


def torn(before: bytes, after: bytes) -> set[bytes]:
    """Return what a power loss can leave of a change: any mix of sectors, at either length."""
    longest = max(len(before), len(after))
    versions = [before + after[len(before) :], after + before[len(after) :]]
    sectors = [{one[at : at + 512] for one in versions} for at in range(0, longest, 512)]
    return {b"".join(mix)[: len(one)] for mix in product(*sectors) for one in (before, after)}


@pytest.mark.parametrize(
    "edit", [lambda file: revoke(file, "a1"), lambda file: create_token(file, "b", Role.READ, "b/")]
)
def test_a_power_loss_leaves_the_old_rules_the_new_ones_or_advice_that_works(
    file: Path, monkeypatch: pytest.MonkeyPatch, edit
) -> None:
    for number in range(16):  # of equal length, so that a mix can be valid
        create_token(file, f"a{number:x}", (Role.ADMIN, Role.WRITE)[number % 2], f"{number:x}/")
    draft, old = file.with_name("access.toml.unfinished"), file.read_bytes()
    durable, drafts = [old], []

    def fsync(opened: int) -> None:
        if path_of(opened, file.parent) == file:
            durable.append(file.read_bytes())
            drafts.append(draft.read_bytes())

    monkeypatch.setattr("os.fsync", fsync)
    edit(file)

    new = file.read_bytes()
    assert (durable[-1], set(drafts), draft.exists()) == (new, {new}, False)
    for left in set().union(*map(torn, durable, durable[1:])) - {old, new}:
        with pytest.raises(ConfigurationInvalid, match=f"overwrite it with the {draft.name}"):
            parse(file, left.decode())


def test_a_full_disk_leaves_the_file_as_it_was(file: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file.write_text(HANDWRITTEN)

    def fsync(opened: int) -> None:
        if path_of(opened, file.parent) == file and file.stat().st_size > len(HANDWRITTEN) + 50:
            monkeypatch.setattr("os.fsync", lambda _: None)
            raise OSError(errno.ENOSPC, "No space left")

    monkeypatch.setattr("os.fsync", fsync)
    with pytest.raises(ConfigurationInvalid, match="No space left"):
        create_token(file, "app", Role.READ, "")
    assert (file.read_text(), list(file.parent.iterdir())) == (HANDWRITTEN, [file])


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
