"""`huffleraft playground` serves its own page, and no other site."""

import json
import re
import signal
import socket
import subprocess
import sys
import threading
from http.client import HTTPConnection

import pytest

from huffleraft import __version__
from huffleraft.cli.playground import _fragment
from huffleraft.playground.server import MAX_REQUEST_BYTES, STATIC, PlaygroundServer

JSON = {"Content-Type": "application/json"}
CATALOG = json.dumps({"op": "catalog"})
COMMAND = (sys.executable, "-m", "huffleraft", "playground", "--no-browser")


@pytest.fixture(scope="module")
def port():
    with PlaygroundServer(0) as server:
        thread = threading.Thread(target=server.serve_forever, args=[0.01])
        thread.start()
        yield server.server_address[1]
        server.shutdown()
        thread.join()


def request(port, method, path, body=None, **headers):
    connection = HTTPConnection("127.0.0.1", port, timeout=60)
    try:
        connection.request(method, path, body, headers)
        response = connection.getresponse()
        return response.status, response.read()
    finally:
        connection.close()


def test_every_file_of_the_page_is_served(port):
    for path in STATIC.iterdir():
        assert request(port, "GET", f"/{path.name}?x=1") == (200, path.read_bytes())
    assert request(port, "HEAD", "/") == (200, b"")


@pytest.mark.parametrize("path", ["/../server.py", "/%2e%2e/server.py", "/static/", "/api"])
def test_no_other_file_is_served(port, path):
    assert request(port, "GET", path)[0] == 404


@pytest.mark.parametrize("host", ["127.0.0.1:7200", "localhost:9000", "[::1]:80", "localhost"])
def test_the_page_itself_may_call_the_engine(port, host):
    status, body = request(
        port, "POST", "/api", CATALOG, Host=host, Origin=f"http://{host}", **JSON
    )
    assert status == 200
    assert json.loads(body)["stories"]


@pytest.mark.parametrize("method, path", [("GET", "/"), ("POST", "/api")])
@pytest.mark.parametrize(
    "headers",
    [
        {"Host": "example.invalid"},
        {"Host": "localhost.example.invalid"},
        {"Host": "localhost:1", "Origin": "http://localhost:2"},
        {"Origin": "http://example.invalid"},
        {"Origin": "null"},
    ],
)
def test_other_sites_are_refused(port, method, path, headers):
    assert request(port, method, path, **JSON, **headers)[0] == 403


@pytest.mark.parametrize(
    "headers, status",
    [
        ({"Content-Type": "text/plain"}, 415),
        ({**JSON, "Content-Length": "-1"}, 411),
        ({**JSON, "Content-Length": str(MAX_REQUEST_BYTES + 1)}, 413),
    ],
)
def test_a_bad_request_is_refused_without_reading_it(port, headers, status):
    assert request(port, "POST", "/api", **headers)[0] == status


def test_a_body_that_is_not_json_gets_an_error_message(port):
    assert json.loads(request(port, "POST", "/api", b"\xff{", **JSON)[1])["error"]["message"]


@pytest.mark.full
@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
@pytest.mark.parametrize("stop", [signal.SIGINT, signal.SIGTERM])
def test_the_command_opens_a_script_and_stops_on_a_signal(tmp_path, encoding, stop):
    file = tmp_path / "my run.txt"
    file.write_bytes("# A run\r\n\r\ncluster n1 n2 n3\r\nelect n1\r\n".encode(encoding))
    command = [*COMMAND, "--port", "0", "--bug", "C01", file]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        try:
            found = re.search(rb"127.0.0.1:(\d+)/#.*bug=C01.*s=\w", process.stdout.readline())
            assert request(int(found[1]), "GET", "/")[0] == 200
        finally:
            process.send_signal(stop)
        assert process.communicate()[1] == b""
    assert process.returncode == 0


@pytest.mark.parametrize(
    "head, expected",
    [
        ("# Bug: C01", "&bug=C01&at=end&"),
        ("# Playground: story=figure-8 bug=E14\n# Bug: C01", "&story=figure-8&bug=E14&at=end&"),
        ("# Playground: bug=none needs=E14 s=x at=9\n# Bug: C01", "&needs=E14&at=end&"),
    ],
)
def test_the_command_opens_a_file_with_its_story_and_its_bug(tmp_path, head, expected):
    (tmp_path / "run.txt").write_text(f"{head}\n\ncluster n1\n")
    assert _fragment(tmp_path / "run.txt", None).startswith(f"#v={__version__}{expected}s=")


@pytest.mark.full
def test_the_command_explains_what_is_wrong(tmp_path):
    (tmp_path / "junk").write_text("hello\n")
    (tmp_path / "empty").write_text("")
    with socket.create_server(("127.0.0.1", 0)) as taken:
        for arguments, code, message in [
            (["missing"], 2, "cannot read missing"),
            (["junk"], 2, "junk:1: "),
            (["empty"], 2, "empty"),
            (["--bug", "X"], 2, "choose from "),
            (["--port", str(taken.getsockname()[1])], 15, "cannot listen"),
        ]:
            done = subprocess.run(
                [*COMMAND, *arguments], cwd=tmp_path, capture_output=True, text=True, check=False
            )
            assert (done.returncode, done.stderr.count("\n")) == (code, 1), done.stderr
            assert message in done.stderr
