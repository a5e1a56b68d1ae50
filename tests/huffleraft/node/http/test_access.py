"""Callers are authorized by token or certificate, before any of the body is read."""

import logging
from pathlib import Path

import anyio
import msgspec
import pytest

from huffleraft.errors import ConfigurationInvalid
from huffleraft.node.http.access import Access
from huffleraft.node.http.access_file import Role, create_token, hash_token, revoke
from huffleraft.node.tls.identity import Identity
from huffleraft.node.wire import AccessRules
from tests.huffleraft.node.http.callers import Callers, head
from tests.huffleraft.node.http.documented import operations

NODE = Identity("c", "node", "n4")
KNOWN = Identity("c", "client", "backup.example")


@pytest.fixture(scope="module")
def callers(tmp_path_factory: pytest.TempPathFactory) -> Callers:
    return Callers(tmp_path_factory.mktemp("access"))


@pytest.mark.parametrize("route, method", sorted(operations()))
def test_only_the_open_routes_work_without_a_token(
    callers: Callers, route: str, method: str
) -> None:
    line = f"{method} {route.replace('{key}', 'a').replace('{id}', 'n1')}"
    is_open = route in {"/", "/v1/openapi.html", "/livez", "/metrics"}

    assert callers.status(line) == (200 if is_open else 401)
    assert callers.status(line, (b"Content-Length", b"1")) == 401
    assert callers.status(line, (b"Transfer-Encoding", b"chunked")) == 401
    assert callers.status_for("admin", line) == 200


@pytest.mark.parametrize(
    "line, least",
    [
        ("GET /v1/kv/a", "reader"),
        ("HEAD /v1/kv/a", "reader"),
        ("GET /v1/kv?limit=3", "reader"),
        ("GET /v1/status", "reader"),
        ("GET /v1/status?hash=false", "reader"),
        ("HEAD /readyz", "reader"),
        ("PUT /v1/kv/a", "writer"),
        ("DELETE /v1/kv/a", "writer"),
        ("POST /v1/cas/a", "writer"),
        ("POST /v1/sessions", "writer"),
        ("GET /v1/status?hash=true", "admin"),
        ("HEAD /v1/status?hash=true", "admin"),
        ("GET /v1/status?hash_index=1&hash=true", "admin"),
        ("GET /v1/members", "admin"),
        ("POST /v1/members", "admin"),
        ("DELETE /v1/members/n1", "admin"),
        ("POST /v1/leader/transfer", "admin"),
        # Requests that no rule covers.
        ("GET /v1/secrets", "admin"),
        ("PATCH /v1/kv/a", "admin"),
        ("GET /v1%2Fmembers", "admin"),
        ("GET /v1/%73tatus?hash=true", "admin"),
        ("POST /livez", "admin"),
    ],
)
def test_each_role_includes_the_ones_before_it(callers: Callers, line: str, least: str) -> None:
    roles = ["reader", "writer", "admin"]

    statuses = [callers.status_for(role, line) for role in roles]

    place = roles.index(least)
    assert statuses == [403] * place + [200] * (3 - place)


@pytest.mark.parametrize(
    "name, line, status",
    [
        ("app", "GET /v1/kv/app/a", 200),
        ("app", "PUT /v1/kv/app%2Fa", 200),
        ("app", "PUT /v1/kv/%61pp%2f", 200),
        ("app", "POST /v1/cas/app/a", 200),
        ("app", "GET /v1/kv/app", 403),
        ("app", "GET /v1/kv/apple", 403),
        ("app", "HEAD /v1/kv/apple/a", 403),
        ("app", "GET /v1/kv/App/a", 403),
        ("app", "GET /v1/kv/app%252Fa", 403),
        ("app", "GET /v1/kv//app/a", 403),
        ("app", "GET /v1/kv/", 400),
        ("app", "GET /v1/kv/app/%zz", 400),
        ("app", "POST /v1/cas/b", 403),
        ("app", "GET /v1/kv?prefix=app/", 200),
        ("app", "GET /v1/kv?after=z&prefix=app%2Fa&values=true", 200),
        ("app", "GET /v1/kv", 403),
        ("app", "GET /v1/kv?prefix=app", 403),
        ("app", "GET /v1/kv?prefix=apple", 403),
        ("app", "GET /v1/kv?prefix=app/&prefix=", 400),
        ("app", "GET /v1/kv?%70refix=app/", 400),
        ("app", "GET /v1%2Fkv", 403),
        ("app", "GET /v1/status", 200),
        ("apple", "GET /v1/kv/apple", 200),
        ("apple", "GET /v1/kv/app", 403),
        ("apple", "PUT /v1/kv/apple", 403),
        ("half", "GET /v1/members", 200),
        ("half", "GET /v1/status?hash=true", 403),
        ("half", "GET /v1/kv/apple", 403),
        ("half", "GET /v1%2Fkv", 403),
    ],
)
def test_a_prefix_limits_keys_and_pages(
    callers: Callers, name: str, line: str, status: int
) -> None:
    assert callers.status_for(name, line) == status


def test_a_caller_with_a_prefix_gets_sessions(callers: Callers) -> None:
    session = (b"Huffleraft-Session", b"7")

    assert callers.status_for("app", "POST /v1/sessions") == 200
    assert callers.status_for("app", "PUT /v1/kv/app/a", session) == 200
    assert callers.status_for("app", "POST /v1/cas/app/a", session) == 200
    assert callers.status_for("app", "PUT /v1/kv/b", session) == 403
    assert callers.status_for("writer", "PUT /v1/kv/app/a", session) == 200


def test_a_token_must_be_exact_and_appear_only_once(callers: Callers) -> None:
    token = callers.tokens["reader"].encode()
    good = (b"Authorization", b"Bearer " + token)
    other = callers.tokens["writer"].encode()

    assert callers.status("GET /v1/kv/a", good) == 200
    assert callers.status("GET /v1/kv/a", (b"AUTHORIZATION", b"bearer  " + token)) == 200
    for value in (
        b"",
        b"Bearer",
        b"Bearer ",
        token,
        b"Basic " + token,
        b"Bearer " + token[:-1],
        b"Bearer " + token + b"x",
        b"Bearer " + token.partition(b".")[0],
        b"Bearer reader." + other.partition(b".")[2],
        b"Bearer nobody." + token.partition(b".")[2],
        b"Bearer backup.",
        b"Bearer " + token + b"\xff",
        b"Bearer \xe9." + token,
        b"Bearer " + b"x" * 10_240,
        b"Bearer reader." + b"x" * 10_240,
    ):
        assert callers.status("GET /v1/kv/a", (b"Authorization", value)) == 401, value
    assert callers.status("GET /v1/kv/a", good, good) == 401


def test_a_certificate_identifies_a_client_or_a_node(callers: Callers) -> None:
    stranger = Identity("c", "client", "backup")

    assert callers.status("GET /v1/members", identity=KNOWN) == 200
    assert callers.status("GET /v1/kv/a", identity=stranger) == 403
    assert callers.status("GET /v1/members", identity=NODE) == 200
    assert callers.status("POST /v1/members", identity=NODE) == 200
    for line in ("DELETE /v1/members/n1", "GET /v1/kv/a", "POST /v1/leader/transfer"):
        assert callers.status(line, identity=NODE) == 403
    same_name = Identity("c", "node", KNOWN.name)
    assert callers.status("GET /v1/kv/a", identity=same_name) == 403


def test_a_token_takes_precedence_over_a_certificate(callers: Callers) -> None:
    reader = (b"Authorization", b"Bearer " + callers.tokens["reader"].encode())

    assert callers.status("GET /v1/kv/a", reader, identity=NODE) == 200
    assert callers.status("PUT /v1/kv/a", reader, identity=KNOWN) == 403
    wrong = (b"Authorization", b"Bearer x")
    assert callers.status("GET /v1/kv/a", wrong, identity=KNOWN) == 401


@pytest.mark.parametrize(
    "body, is_allowed",
    [
        (b'{"address": "h:1", "id": "n4"}', True),
        (b'{"address": "h:1", "id": "n4", "learner": true}', True),
        (b'{"address": "h:1", "id": "n5"}', False),
        (b'{"address": "h:1"}', False),
        (b'{"remove": ["n1"]}', False),
        (b'{"id": "n4", "remove": ["n1"]}', False),
        (b"\xff", False),
        (b"[" * 100_000, False),
        (b"", False),
    ],
)
def test_a_node_may_request_a_membership_change_only_for_itself(
    body: bytes, is_allowed: bool
) -> None:
    line = msgspec.structs.replace(head("POST /v1/members"), body=body)

    refusal = Access.refusal_of_body(line, NODE)

    assert refusal is None if is_allowed else (refusal and refusal.code == "forbidden")
    assert Access.refusal_of_body(line, KNOWN) is None
    assert Access.refusal_of_body(line, None) is None


def test_the_file_is_reloaded_and_an_invalid_one_changes_nothing(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    callers = Callers(tmp_path)
    caplog.set_level(logging.INFO, "huffleraft.http")
    revoke(callers.file, "reader")
    assert callers.status_for("reader", "GET /v1/kv/a") == 200
    anyio.run(callers.reload)
    assert callers.status_for("reader", "GET /v1/kv/a") == 401
    assert callers.status_for("writer", "GET /v1/kv/a") == 200

    good = callers.file.read_text()
    for _ in range(3):
        callers.file.write_text(good + "[callers.writer")
        anyio.run(callers.reload)
    assert callers.status_for("writer", "GET /v1/kv/a") == 200
    callers.file.unlink()
    anyio.run(callers.reload)
    assert callers.status_for("writer", "GET /v1/kv/a") == 200
    callers.file.write_text(good)
    anyio.run(callers.reload)

    text, bad, gone, back = caplog.messages
    assert text.startswith("reloaded the access rules")
    assert bad.startswith("keeping the previous access rules: ")
    assert "cannot be read: No such file" in gone
    assert "is still changing" in back


def test_the_report_follows_the_rules_in_force_and_not_their_wording(tmp_path: Path) -> None:
    callers = Callers(tmp_path)
    good, first = callers.file.read_text(), callers.access.report()

    def report_of(text: str) -> AccessRules:
        callers.file.write_text(text)
        anyio.run(callers.reload)
        return callers.access.report()

    broken = report_of(good + "[")
    assert (broken.digest, "not a valid access file" in broken.error) == (first.digest, True)
    assert report_of(good) == first == AccessRules(first.digest, None)
    head_of_file, *tables = good.replace("# Every night.", "").split("[callers.")
    assert report_of("[callers.".join([head_of_file, *reversed(tables)])) == first
    secret = hash_token(callers.tokens["app"].encode())
    changes = [(secret, "0" * 64), ('"apple"', '"a"'), ('"read"', '"write"'), ('"/metrics"', "")]
    digests = {report_of(good.replace(*change)).digest for change in changes}
    assert len(digests - {first.digest}) == len(changes)


def test_no_part_of_a_file_that_is_being_copied_is_enforced(tmp_path: Path) -> None:
    callers = Callers(tmp_path)
    lines, before = callers.file.read_text().splitlines(keepends=True), callers.access.report()
    for count in range(len(lines)):
        callers.file.write_text("".join(lines[:count]))
        anyio.run(callers.access.reload)
        assert callers.access.report().digest == before.digest
    assert "is still changing" in callers.access.report().error

    callers.file.write_text("".join(lines))
    anyio.run(callers.reload)
    assert (callers.access.report(), callers.access.reloads) == (before, 0)


@pytest.mark.parametrize("text", ["", " \n", "\ufeff"])
def test_an_empty_file_keeps_the_rules_and_admits_nobody_at_the_start(
    tmp_path: Path, text: str
) -> None:
    callers = Callers(tmp_path)
    good = callers.file.read_text()
    callers.file.write_text(text, "utf-8")
    anyio.run(callers.reload)
    assert callers.status_for("reader", "GET /v1/kv/a") == 200
    assert "is empty; to admit nobody, leave a comment" in callers.access.report().error

    callers.access = Access(callers.file)
    assert callers.status_for("reader", "GET /v1/kv/a") == 401
    for later, status in (good, 200), ("# Nobody.", 401):
        callers.file.write_text(later)
        anyio.run(callers.reload)
        assert callers.status_for("reader", "GET /v1/kv/a") == status


@pytest.mark.parametrize("changes", [False, True])
def test_a_file_that_changes_at_the_start_admits_nobody_until_it_has_settled(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, changes: bool
) -> None:
    callers = Callers(tmp_path)

    async def meanwhile(_seconds: float) -> None:
        callers.file.write_text(callers.file.read_text() + "# More.\n" * changes)

    monkeypatch.setattr(anyio, "sleep", meanwhile)
    callers.access = anyio.run(Access.open, callers.file)
    assert callers.status_for("reader", "GET /v1/kv/a") == (401 if changes else 200)
    anyio.run(callers.access.reload)
    assert callers.status_for("reader", "GET /v1/kv/a") == 200


def test_revoking_the_last_caller_takes_effect(tmp_path: Path) -> None:
    callers = Callers(tmp_path)
    callers.file.unlink()
    callers.tokens["last"] = create_token(callers.file, "last", Role.READ, "")
    anyio.run(callers.reload)
    assert callers.status_for("last", "GET /v1/kv/a") == 200
    revoke(callers.file, "last")
    anyio.run(callers.reload)
    assert callers.status_for("last", "GET /v1/kv/a") == 401


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le"])
def test_the_file_may_have_a_bom_or_be_utf_16(tmp_path: Path, encoding: str) -> None:
    callers = Callers(tmp_path)
    text = callers.file.read_text("utf-8") + "# schön\n"
    callers.file.write_bytes(text.replace("\n", "\r\n").encode(encoding))

    revoke(callers.file, "reader")
    anyio.run(callers.reload)

    assert callers.status_for("reader", "GET /v1/kv/a") == 401
    assert callers.status_for("writer", "GET /v1/kv/a") == 200


def test_a_byte_of_a_legacy_code_page_is_reported_with_its_line(tmp_path: Path) -> None:
    file = tmp_path / "access.toml"
    file.write_bytes("open = []\n# schön".encode("latin-1"))
    with pytest.raises(ConfigurationInvalid, match=r"access.toml, line 2: the byte 0xF6 is no"):
        Access(file)


HASH = "0" * 64
TWICE = "".join(f"[callers.{name}]\nrole = 'read'\ncertificate = 'x'\n" for name in "ab")


@pytest.mark.parametrize(
    "text, message",
    [
        ("callers = 1", "Expected `object`"),
        ("[callers.a]\nrole = 'read'", "exactly one of `token-sha256` and `certificate`"),
        (f"[callers.a]\nrole = 'read'\ncertificate = 'a'\ntoken-sha256 = '{HASH}'", "exactly one"),
        (f"[callers.a]\nrole = 'boss'\ntoken-sha256 = '{HASH}'", "Invalid enum value 'boss'"),
        (f"[callers.a]\ntoken-sha256 = '{HASH}'", "missing required field `role`"),
        (f"[callers.a]\nrole = 'read'\nprefx = 'a'\ntoken-sha256 = '{HASH}'", "`prefx`"),
        ("[callers.a]\nrole = 'read'\ntoken-sha256 = 'secret'", "matching regex"),
        (f"[callers.'a.b']\nrole = 'read'\ntoken-sha256 = '{HASH}'", "matching regex"),
        ("open = ['/v1/kv']", "Invalid enum value '/v1/kv'"),
        (
            TWICE,
            "two callers have the same",
        ),
        ("[callers.a", "Expected ']'"),
    ],
)
def test_an_invalid_access_file_is_refused(tmp_path: Path, text: str, message: str) -> None:
    file = tmp_path / "access.toml"
    file.write_text(text)

    with pytest.raises(ConfigurationInvalid, match="is not a valid access file") as refused:
        Access(file)

    assert message in str(refused.value)
