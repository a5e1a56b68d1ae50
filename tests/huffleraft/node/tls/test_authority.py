"""`huffleraft tls` makes certificates that OpenSSL takes, and loses and betrays no key."""

import json
import re
import shlex
import ssl
import stat
import sys
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from huffleraft.cli import main
from huffleraft.node.tls.authority import certify, create_authority
from huffleraft.system.installing import install_command
from tests.huffleraft.cli.test_command_line import error_line_of
from tests.huffleraft.node.tls import certificates
from tests.huffleraft.node.tls.certificates import Files
from tests.support.descriptors import path_of

PROJECT = Path(__file__).parents[4]
VERSIONS = [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3]


def run(capsys: pytest.CaptureFixture[str], *args: str | Path) -> str:
    """What `huffleraft tls ARGS` prints when all is well."""
    with pytest.raises(SystemExit) as ended:
        main(["tls", *map(str, args)])
    out, err = capsys.readouterr()
    assert (ended.value.code, err) == (0, "")
    return out


def context(end: int, files: Files) -> ssl.SSLContext:
    """What shows the certificate in *files*, and wants a good one from the other end."""
    made = ssl.SSLContext(end)
    made.verify_mode = ssl.CERT_REQUIRED
    made.verify_flags |= ssl.VERIFY_X509_STRICT  # as Python 3.13 does by itself
    made.load_cert_chain(files.certificate, files.key)
    made.load_verify_locations(files.authority)
    return made


def shake_hands(
    server: Files, client: Files, host: str = "localhost", version: ssl.TLSVersion = VERSIONS[-1]
) -> tuple[set[str], set[str]]:
    """The URIs that the client sees, and the server.  Raises SSLCertVerificationError."""
    accepting = context(ssl.PROTOCOL_TLS_SERVER, server)
    calling = context(ssl.PROTOCOL_TLS_CLIENT, client)
    calling.minimum_version = calling.maximum_version = version
    to_server, to_client = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = (
        calling.wrap_bio(to_client, to_server, server_hostname=host),
        accepting.wrap_bio(to_server, to_client, server_side=True),
    )
    for _ in range(3):
        for end in ends:
            try:
                end.do_handshake()
            except ssl.SSLWantReadError:
                continue
    seen, shown = (
        {name for kind, name in end.getpeercert()["subjectAltName"] if kind == "URI"}
        for end in ends
    )
    return seen, shown


@pytest.mark.long
@pytest.mark.parametrize("version", VERSIONS)
def test_a_node_and_a_client_know_each_other(
    version: ssl.TLSVersion, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    place = tmp_path / "tls"
    run(capsys, "init", place, "--cluster", "my shop")
    hosts = "localhost,127.0.0.1,[::1],n1.example.org."
    run(capsys, "issue", "--node", "n1", "--host", hosts, "--dir", place)
    run(capsys, "issue", "--client", "alice", "--dir", place)
    node, client = (
        Files(place / f"{name}.crt", place / f"{name}.key", place / "ca.crt")
        for name in ("n1", "alice")
    )

    for host in ("localhost", "127.0.0.1", "::1", "n1.example.org"):
        assert shake_hands(node, client, host, version) == (
            {"huffleraft://my%20shop/node/n1"},
            {"huffleraft://my%20shop/client/alice"},
        )


@pytest.mark.parametrize(
    "make,as_server,as_client",
    [
        (certificates.node, None, None),
        (certificates.of_another_cluster, None, None),
        (certificates.without_uri, None, None),
        (certificates.with_rsa, None, None),
        (certificates.client, "purpose", None),
        (certificates.for_another_host, "Hostname mismatch", None),
        (certificates.for_servers_alone, None, "purpose"),
        (certificates.expired, "has expired", "has expired"),
        (certificates.not_yet_valid, "not yet valid", "not yet valid"),
        (certificates.of_another_authority, "local issuer", "local issuer"),
        (certificates.self_signed, "self-signed", "self-signed"),
    ],
)
@pytest.mark.long
def test_each_kind_is_refused_for_its_own_reason(
    make: Callable[[], Files], as_server: str | None, as_client: str | None
) -> None:
    good = certificates.node()
    for server, client, reason in ((make(), good, as_server), (good, make(), as_client)):
        if reason is None:
            shake_hands(server, client)
        else:
            with pytest.raises(ssl.SSLCertVerificationError, match=reason):
                shake_hands(server, client)


def test_two_authorities_of_one_cluster_are_trusted_side_by_side() -> None:
    authorities = certificates.authority(), certificates.another_authority()
    both = certificates.authority_file(*authorities)
    old, new = (
        Files(one.certificate, one.key, both)
        for one in (certificates.node("n1"), certificates.of_another_authority("n2"))
    )

    assert shake_hands(old, new) == ({"huffleraft://test/node/n1"}, {"huffleraft://test/node/n2"})


def test_the_page_shows_commands_that_work(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    page = (PROJECT / "docs" / "operate" / "tls.md").read_text("utf-8")

    for line in re.findall(r"^huffleraft tls (.*)", page, re.MULTILINE):
        run(capsys, *shlex.split(line, comments=True))

    assert Path("tls/n1.crt").exists()


def test_keys_are_their_owners_alone_and_are_never_printed(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    place = tmp_path / "tls"
    printed = run(capsys, "init", place)
    printed += run(capsys, "issue", "--client", "alice", "--dir", place)
    printed += run(capsys, "show", place / "alice.crt")
    printed += error_line_of(capsys, 1, "tls", "show", place / "alice.key")

    assert stat.S_IMODE(place.stat().st_mode) == 0o700
    assert {file.name for file in place.iterdir()} == {
        "ca.crt",
        "ca.key",
        "alice.crt",
        "alice.key",
    }
    for file in place.glob("*.key"):
        assert stat.S_IMODE(file.stat().st_mode) == 0o600
        assert not any(line in printed for line in file.read_text().splitlines())


def test_a_certificate_is_replaced_by_one_for_the_same_and_no_other(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    run(capsys, "init", tmp_path)
    node = ("issue", "--dir", tmp_path, "--host", "localhost", "--node")
    run(capsys, *node, "n1")
    first = (tmp_path / "n1.crt").read_bytes()
    run(capsys, *node, "n1")
    held = {file: file.read_bytes() for file in tmp_path.iterdir()}
    assert held[tmp_path / "n1.crt"] != first

    assert "ca.crt already exists" in error_line_of(capsys, 1, "tls", "init", tmp_path)
    assert "not for node ca" in error_line_of(capsys, 1, "tls", *node, "ca")
    client = ("tls", "issue", "--dir", tmp_path, "--client", "n1")
    assert "not for client n1" in error_line_of(capsys, 1, *client)
    assert held == {file: file.read_bytes() for file in tmp_path.iterdir()}


def test_both_files_are_written_or_none(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    run(capsys, "init", tmp_path)
    (tmp_path / "alice.key").mkdir()  # no file can take its place

    told = error_line_of(capsys, 1, "tls", "issue", "--client", "alice", "--dir", tmp_path)

    assert "cannot be written: Is a directory" in told
    assert {file.name for file in tmp_path.iterdir()} == {"ca.crt", "ca.key", "alice.key"}


def test_a_certificate_ends_with_its_authority(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    now = datetime.now(UTC)
    issue = ("tls", "issue", "--client", "alice", "--days", "30", "--dir")
    for name, days in (("new", 7), ("old", -1)):
        authority = certify(
            None,
            name,
            "huffleraft://test",
            usages=(),
            begins=now - timedelta(days=9),
            ends=now + timedelta(days=days),
        )
        authority.write(tmp_path / name, "ca")

    with pytest.raises(SystemExit) as ended:
        main([*issue, str(tmp_path / "new")])
    assert (ended.value.code, capsys.readouterr().err.count("\n")) == (0, 1)
    shown = json.loads(run(capsys, "show", tmp_path / "new" / "alice.crt", "-o", "json"))
    assert (shown["uri"], shown["days_left"]) == ("huffleraft://test/client/alice", 6)

    assert "expired on" in error_line_of(capsys, 1, *issue, tmp_path / "old")


def test_an_authority_that_cannot_sign_is_told(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    issue = ("tls", "issue", "--client", "alice", "--dir", tmp_path)
    assert "there is no CA in" in error_line_of(capsys, 1, *issue)

    certificates.authority().write(tmp_path, "ca")
    (tmp_path / "ca.key").write_bytes(certificates.node().key.read_bytes())
    assert "does not match the certificate" in error_line_of(capsys, 1, *issue)
    (tmp_path / "ca.key").write_text("nonsense")
    assert "unencrypted PEM private key" in error_line_of(capsys, 1, *issue)
    (tmp_path / "ca.crt").write_text("nonsense")
    assert "valid PEM certificate" in error_line_of(capsys, 1, *issue)


@pytest.mark.parametrize(
    "args,words",
    [
        (["init", "--cluster", ""], "'' is not a cluster name"),
        (["issue"], "--node ID or --client NAME"),
        (["issue", "--node", "n1", "--client", "alice"], "--node ID or --client NAME"),
        (["issue", "--node", "n1"], "--node and --host must be given together"),
        (["issue", "--node", "n 1", "--host", "a"], "'n 1' is not a node id"),
        (["issue", "--client", "../alice"], "'../alice' is not a client name"),
        (["issue", "--node", "n1", "--host", "a:7201"], "'a:7201' is not a host"),
        (["issue", "--node", "n1", "--host", "a,"], "'' is not a host"),
        (["issue", "--node", "n1", "--host", "0.0.0.0"], "'0.0.0.0' is not a host"),
    ],
)
def test_what_cannot_be_read_is_a_usage_error(
    args: list[str], words: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert words in error_line_of(capsys, 2, "tls", *args)


@pytest.mark.parametrize("args", [["init"], ["issue", "--client", "alice", "--dir"], ["show"]])
def test_a_place_that_cannot_be_is_told(
    args: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    assert "cannot be read: File name too long" in error_line_of(capsys, 1, "tls", *args, "x" * 300)


@pytest.mark.parametrize("args", ["init", "issue --client alice", "show ca.crt"])
def test_without_the_library_its_package_is_named(
    args: str, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setitem(sys.modules, "cryptography", None)  # as if it were not installed

    assert install_command("cryptography") in error_line_of(capsys, 1, "tls", *args.split())


def test_a_new_certificate_outlasts_a_power_cut(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    synced = []

    def fsync(opened: int) -> None:
        path = path_of(opened, tmp_path)
        synced.append((path, {one.name for one in tmp_path.glob("*.*")}))

    monkeypatch.setattr("os.fsync", fsync)
    create_authority(tmp_path, "cluster")

    assert synced[-1] == (tmp_path, {"ca.crt", "ca.key"})
