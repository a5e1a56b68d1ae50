"""`huffleraft kv` passes bytes through unchanged, and has exit codes that scripts can use."""

import json
import os
import pty
import subprocess
import threading
from base64 import b64encode
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from huffleraft.cli.common.exits import KV_EXIT_CODES
from tests.support.fork_server import Forked
from tests.support.nodes import alone
from tests.support.ports import free_addresses
from tests.support.processes import TIMEOUT, run


@dataclass
class Shell:
    """Runs the commands against one node."""

    endpoints: str

    def _run(self, *args: str, given: bytes) -> subprocess.CompletedProcess[bytes]:
        return run("kv", *args, given=given, env={"HUFFLERAFT_ENDPOINTS": self.endpoints})

    def run(self, *args: str, given: bytes = b"") -> bytes:
        """Check that a command succeeds with nothing on standard error, and return its output."""
        done = self._run(*args, given=given)
        assert (done.returncode, done.stderr) == (0, b""), done.stderr.decode()
        return done.stdout

    def error_line(self, *args: str, code: int, given: bytes = b"") -> str:
        """Check that a command exits with *code* and prints one error line, and return it."""
        done = self._run(*args, given=given)
        message = done.stderr.decode().splitlines()
        assert (done.returncode, done.stdout) == (code, b""), message
        errors = [line for line in message if line.startswith(("huffleraft: ", "Error: "))]
        assert len(errors) == 1, message
        return errors[0]


@pytest.fixture(scope="module")
def shell(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shell]:
    with alone(tmp_path_factory.mktemp("kv")) as (_, address):
        yield Shell(address)


@pytest.mark.parametrize(
    "value",
    [b"\n", b"\x00\xff\r\n", "ä".encode(), bytes(1 << 20)],
    ids=lambda value: repr(value[:5]),
)
def test_a_value_is_returned_byte_for_byte(shell: Shell, value: bytes) -> None:
    shell.run("put", "raw/key", given=value)
    assert shell.run("get", "raw/key") == value


@pytest.mark.long
def test_an_empty_value_must_be_an_argument(shell: Shell) -> None:
    shell.run("put", "config", "settings")
    assert "standard input is empty" in shell.error_line("put", "config", code=2)
    assert shell.run("get", "config") == b"settings"
    shell.run("put", "config", "")
    assert shell.run("get", "config") == b""


@pytest.mark.long
def test_a_value_may_be_an_argument(shell: Shell) -> None:
    shell.run("put", "arg", "hällo")
    assert shell.run("get", "arg") == "hällo".encode()
    shell.run("put", "arg", "--", "-x")
    assert shell.run("get", "arg") == b"-x"


@pytest.mark.long
@pytest.mark.parametrize("value", ["-5", "-.5", "- oil", "---\na: 1", "-----BEGIN KEY-----\nA="])
def test_text_that_starts_with_a_dash_but_is_unlike_an_option_is_a_key_or_a_value(
    shell: Shell, value: str
) -> None:
    shell.run("put", value, value)
    assert shell.run("get", value) == value.encode()
    shell.run("cas", value, "--old", value, "-1")
    assert shell.run("get", value, "--timeout", "20") == b"-1"


@pytest.mark.parametrize("value", ["-x", "--timeuot=3"])
def test_a_value_that_looks_like_an_option_gets_advice_to_use_a_double_dash(
    shell: Shell, value: str
) -> None:
    message = shell.error_line("put", "dash", value, code=2)
    assert f"No such option {value.partition('=')[0]!r}" in message
    assert "after --, as in: huffleraft kv put KEY -- -VALUE" in message


@pytest.mark.long
@pytest.mark.parametrize("mistyped", ["--timeuot=3", "-x"])
def test_a_mistyped_option_is_not_taken_as_a_value_after_a_negative_number_as_key(
    shell: Shell, mistyped: str
) -> None:
    message = shell.error_line("put", "-7", mistyped, code=2)
    assert f"No such option {mistyped.partition('=')[0]!r}" in message
    assert "there is no key '-7'" in shell.error_line("get", "-7", code=1)


@pytest.mark.long
def test_on_a_terminal_a_value_ends_with_a_newline(shell: Shell) -> None:
    shell.run("put", "short", "1")
    shell.run("put", "ended", "1\n")
    for key in ("short", "ended"):
        assert on_a_terminal("get", key, "--endpoints", shell.endpoints) == (0, "1\n")


@pytest.mark.long
def test_a_terminal_shows_which_endpoint_a_command_is_waiting_for() -> None:
    (address,) = free_addresses(1)
    code, message = on_a_terminal("get", "a", "--endpoints", address, "--timeout", "1.5")
    assert code == 3
    assert message.startswith(f"huffleraft: no response yet from {address}; trying for up to 1.5 s")


def on_a_terminal(*args: str) -> tuple[int, str]:
    """Run a command on a terminal, and return its exit code and everything it showed."""
    terminal, its = pty.openpty()
    command = Forked(["kv", *args], os.environ, (its, its, its))
    os.close(its)
    seen = b""
    with os.fdopen(terminal, "rb", buffering=0) as screen, suppress(OSError):  # raised on exit
        while part := screen.read(4096):
            seen += part
    return command.wait(TIMEOUT), seen.decode().replace("\r\n", "\n")


@pytest.mark.long
def test_a_missing_key_differs_from_an_empty_value_and_may_be_deleted(shell: Shell) -> None:
    shell.run("put", "gone", "")
    shell.run("delete", "gone")
    assert "there is no key 'gone'" in shell.error_line("get", "gone", code=1)
    shell.run("delete", "gone")


def test_cas_writes_only_if_the_current_value_matches(shell: Shell) -> None:
    shell.run("cas", "swap", "--missing", "1")
    shell.run("cas", "swap", "--old", "1", given=b"2")
    message = shell.error_line("cas", "swap", "--old", "1", "3", code=1)
    assert "has a different value, so nothing was changed" in message
    assert "does not exist" in shell.error_line("cas", "none", "--old", "1", "3", code=1)
    assert shell.run("get", "swap") == b"2"
    for both_or_neither in ([], ["--missing", "--old", "1"]):
        message = shell.error_line("cas", "swap", *both_or_neither, "3", code=2)
        assert "--old VALUE or --missing" in message
    message = shell.error_line("cas", "swap", "-5", "--old", code=2)
    assert "'--old' requires an argument" in message


@pytest.mark.long
def test_a_list_has_the_requested_keys_in_order(shell: Shell) -> None:
    for key in ("list/b", "list/a\n", "list/ä"):
        shell.run("put", key, "x\ty" if key == "list/b" else "")
    table = shell.run("list", "list/", "--values").decode().splitlines()
    assert table[0].split() == ["VERSION", "INDEX", "KEY", "VALUE"]
    assert [line.split()[2] for line in table[1:]] == ["list/a\\n", "list/b", "list/ä"]
    assert table[2].endswith("list/b  x\\ty")

    listed = json.loads(shell.run("list", "list/", "--values", "-o", "json"))
    assert [(one["key"], one["version"]) for one in listed] == [
        ("list/a\n", 1),
        ("list/b", 1),
        ("list/ä", 1),
    ]
    assert listed[1]["value"] == b64encode(b"x\ty").decode()
    lines = shell.run("list", "list/", "--values", "-o", "jsonl").splitlines()
    assert [json.loads(line) for line in lines] == listed
    assert shell.run("list", "no/such", "-o", "jsonl") == b""
    some = json.loads(shell.run("list", "list/", "--limit", "1", "--after", "list/b", "-ojson"))
    assert [one["key"] for one in some] == ["list/ä"]
    assert "value" not in some[0]
    assert json.loads(shell.run("list", "no/such", "-o", "json")) == []


@pytest.mark.long
def test_a_stale_read_reports_its_staleness_in_json(shell: Shell) -> None:
    shell.run("put", "seen", given=b"x")
    assert shell.run("get", "seen", "--consistency", "stale") == b"x"
    result = json.loads(shell.run("get", "seen", "--consistency", "stale", "-o", "json"))
    assert (result["value"], result["version"]) == (b64encode(b"x").decode(), 1)
    assert (result["last_contact"], result["lag"]) == (0.0, 0)  # a lone node is always current
    (listed,) = json.loads(shell.run("list", "seen", "--consistency", "stale", "-o", "json"))
    assert (listed["last_contact"], listed["lag"]) == (0.0, 0)
    fresh = ("--consistency", "stale", "--max-staleness", "5")
    assert shell.run("get", "seen", *fresh) == b"x"
    assert "lag" not in json.loads(shell.run("get", "seen", "-o", "json"))
    assert "lag" not in shell.run("list", "seen", "-o", "json").decode()


@pytest.mark.long
@pytest.mark.parametrize(
    "args, expected",
    [
        (("get", ""), "the key is not valid: it is empty"),
        (("get", "a", "--endpoints", "n1"), "'n1' is not an address: expected HOST:PORT"),
        (("get", "a", "--timeout", "0"), "must be a positive number"),
        (("list", "--limit", "0"), "0 is not in the range x>=1"),
        (("add", "a", str(2**63)), "is not valid: Expected `int` <="),
        (("put", "a", "b", "--ttl", str(2**40)), "is not valid: Expected `int` <="),
        (("lock", "a", "--ttl", str(2**40), "--", "true"), "is not valid: Expected `int` <="),
        (("watch", "a", "--after", str(2**63)), "is not valid: Expected `int` <="),
        (("list", "-o", "yaml"), "'yaml' is not one of"),
        (("get",), "Missing argument 'KEY'"),
    ],
)
def test_an_invalid_request_is_a_usage_error(args: tuple[str, ...], expected: str) -> None:
    assert expected in Shell("127.0.0.1:1").error_line(*args, code=2)


def test_a_value_that_is_too_large_is_a_usage_error() -> None:
    message = Shell("127.0.0.1:1").error_line("put", "a", code=2, given=bytes((1 << 20) + 1))
    assert "more than 1048576 bytes" in message


@pytest.mark.parametrize(
    "given, expected",
    [
        (b'{"when":[' + b"{}," * 1_000_000 + b"{}]}", "more than 8,192 JSON values"),
        (b'{"do":"transaction","then":[' * 2_000 + b"]}" * 2_000, "transaction"),
    ],
    ids=["long", "deep"],
)
def test_an_oversized_transaction_is_a_usage_error(given: bytes, expected: str) -> None:
    assert expected in Shell("127.0.0.1:1").error_line("transact", code=2, given=given)


@pytest.mark.long
def test_an_unreachable_cluster_is_reported_with_advice() -> None:
    (address,) = free_addresses(1)
    message = Shell(address).error_line("put", "a", "1", "--timeout", "1", code=3)
    assert "it had no effect" in message
    assert f"start a node at {address}, or point to running nodes with --endpoints" in message


def test_one_endpoint_that_responds_is_enough(shell: Shell) -> None:
    (gone,) = free_addresses(1)
    shell.run("put", "through", "1", "--endpoints", f"{gone},{shell.endpoints}")


@pytest.mark.long
def test_a_write_that_gets_no_response_has_an_unknown_outcome() -> None:
    """The node registers a session, but closes the connection on every write."""
    with node_that_drops_writes() as address:
        message = Shell(address).error_line("put", "a", "1", "--timeout", "1", code=4)
    assert "it may or may not have taken effect" in message
    assert "read the key before you retry the write" in message


@contextmanager
def node_that_drops_writes() -> Iterator[str]:
    class DropsWrites(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            self.send_response(201)
            self.send_header("Huffleraft-Node", "n1")
            self.end_headers()
            self.wfile.write(b'{"session":1}')

        def do_PUT(self) -> None:
            self.close_connection = True

        def log_message(self, *_: object) -> None:
            """Log nothing."""

    with ThreadingHTTPServer(("127.0.0.1", 0), DropsWrites) as server:
        thread = threading.Thread(target=server.serve_forever)
        thread.start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()
            thread.join()


@pytest.mark.long
def test_the_help_of_each_command_ends_with_the_exit_codes() -> None:
    for verb in ("get", "put", "delete", "cas", "list"):
        message = [line.strip() for line in Shell("").run(verb, "--help").decode().splitlines()]
        assert all(f"{code}  {meaning}" in message for code, meaning in KV_EXIT_CODES.items())
