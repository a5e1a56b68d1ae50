"""The tests that need the files, sockets and streams of Windows. Plain pytest does not find them.

A comment names a public report of the same problem in another program.
"""

import json
import re
import shlex
import subprocess
import sys
from urllib.request import ProxyHandler, Request, build_opener

import pytest

from tests.end_to_end.test_windows import CLIENTS, STALE
from tests.end_to_end.windows.programs import windows as windows  # noqa: PLC0414
from tests.end_to_end.windows.wine import FOLDER, ROOT
from tests.lab.edits import with_clients
from tests.support.nodes import first_port

SOLUTION = (ROOT / "huffleraft/lab/solution.py").read_text("utf-8")
COUNTER = """
from huffleraft import command

class Counter:
    def __init__(self):
        self.count = 0

    @command
    def increment(self) -> int:
        self.count += 1
        return self.count
"""


def on_linux(command, *words):
    words = [sys.executable, "-m", *command.split(), *words]
    return subprocess.run(words, capture_output=True, check=False)


def test_this_is_windows_with_a_code_page_and_the_installed_wheel(windows):
    program = "import os, sys, huffleraft; print(os.name, sys.stdout.encoding, huffleraft.__file__)"

    assert re.match(rb"nt cp1252 .*site-packages", windows.python("-c", program))


@pytest.mark.parametrize("page", ["core", "conformance"])
def test_the_first_example_of_a_guide_runs(windows, page):
    text = (ROOT / f"docs/embed/{page}.md").read_text("utf-8")
    code = re.search(r"```python\n(.*?)```", text, re.DOTALL)[1]

    windows.python("-", given=code.replace("tempfile.mkdtemp()", "'.'").encode())

    if page == "conformance":
        windows.run("huffleraft conformance .")


# The labs and the playground.


def test_a_solution_from_notepad_passes_all_stages(windows):
    assert b'cd "my raft"' in windows.run("huffleraft lab new", "my raft")
    windows.folder /= "my raft"
    (windows.folder / "raft.py").write_text(with_clients(), "utf-8-sig", newline="\r\n")

    assert windows.run("huffleraft lab run --jobs 2").count(b": passed") == 6


def test_pytest_shows_a_readable_diagram(windows):  # microsoft/winml-cli, issue 515
    windows.run("huffleraft lab new .")
    (windows.folder / "raft.py").write_text(SOLUTION.replace("and is_free and", "and"), "utf-8")

    output = windows.run("pytest", code=1)

    assert b"-->" in output or b"<--" in output
    assert b"\\u25" not in output


def test_an_endless_loop_on_another_drive_is_explained(windows):  # epsy/clize, issue 37
    endless = SOLUTION.replace("self.voted_for = self.host.id", "while True: self.voted_for = 1")
    (FOLDER / "prefix/drive_c/raft.py").write_text(endless, "utf-8")

    output = windows.run(r"huffleraft lab run C:\raft.py", code=1)

    assert b"while True" in output
    assert rb"Repeat: huffleraft lab run C:\raft.py --stage 1" in output


def test_the_playground_serves_its_page_and_runs_a_story_with_a_bug(windows):
    story = next((ROOT / "huffleraft/playground").rglob("figure-8.txt")).read_text("utf-8")
    (windows.folder / "é.txt").write_text(story, "utf-16", newline="\r\n")
    fetch = build_opener(ProxyHandler({})).open
    command = "huffleraft playground é.txt --no-browser --port"
    with windows.started("-m", *command.split(), "0") as server:
        found = re.search(r"http://127.0.0.1:(\d+)/", server.stdout.readline().decode())
        with fetch(found[0] + "main.js") as script:  # getpelican/pelican, issue 3588
            assert script.headers.get_content_type() == "text/javascript"
        for bug in (None, re.search(r"# Bug: (\w+)", story)[1]):
            body = json.dumps({"op": "run", "script": story.splitlines(), "bug": bug}).encode()
            with fetch(Request(found[0] + "api", body, {"Content-Type": "application/json"})) as it:
                assert any(one["lost_committed"] for one in json.load(it)["frames"]) == bool(bug)
        # AzureAD/microsoft-authentication-library-for-python, pull request 418
        assert b"cannot listen" in windows.run(command, found[1], code=15)


# Clients.


@pytest.fixture(scope="module", params=[[], ["--secure"]], ids=["plain", "tls"])
def cluster(request, tmp_path_factory):
    """Run three nodes on Linux, and return the environment variables of their clients."""
    data = tmp_path_factory.mktemp("cluster") / "Ü 日本"
    command = [sys.executable, "-m", "huffleraft", "dev", "--data-dir", data, *request.param]
    command.append(first_port(3))
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as dev:
        try:
            variables, addresses = {}, set()
            while len(addresses) < 3:
                line = next(dev.stdout).strip()
                if line.startswith("export "):
                    pairs = (one.split("=") for one in shlex.split(line)[1:])
                    variables = {name: f"Z:{path}" for name, path in pairs}
                elif line.startswith("curl "):
                    addresses |= set(re.findall(r"127\.0\.0\.1:\d+", line))
            yield variables | {"HUFFLERAFT_ENDPOINTS": ",".join(addresses)}
        finally:
            dev.terminate()
            dev.communicate()


@pytest.fixture
def client(windows, cluster):
    windows.variables |= cluster
    return windows


@pytest.mark.parametrize("kind", ["sync", "asyncio"])  # trio itself does not start under Wine 8
def test_a_client_uses_a_linux_cluster(client, kind):
    assert client.python("-c", CLIENTS, kind) == b""
    assert client.run("huffleraft kv get", kind) == b"locked"


def test_pipes_carry_a_value_unchanged(client):
    value = b"\r\n\n\x1a" + bytes(range(256))
    client.run("huffleraft kv put bytes -", given=value)

    assert client.run("huffleraft kv get bytes") == value


def test_a_value_is_not_expanded(client):  # pallets/click, issues 2049 and 2431
    (client.folder / "file").touch()
    for value in ("*", "~/%PATH%"):
        client.run("huffleraft kv put pattern", value)

        assert client.run("huffleraft kv get pattern") == value.encode()


def test_redirected_json_is_valid_utf8(client):  # code42/code42cli, pull request 338
    client.run("huffleraft kv put ü日本 é")

    assert "ü日本" in str(json.loads(client.run("huffleraft kv list ü --output json").decode()))
    assert b"\xfc\\u65e5" in client.run("huffleraft kv list ü")


def test_the_other_key_commands_work(client):
    transaction = '{"then": [{"do": "add", "key": "n"}]}\r\n'
    # PowerShell/PowerShell, issue 8636
    client.run("huffleraft kv transact", given=transaction.encode("utf-8-sig"))
    assert client.run("huffleraft kv add n 2").strip() == b"3"
    client.run("huffleraft kv cas n 4 --old 3")
    client.run("huffleraft kv delete n")
    client.run("huffleraft kv get n", code=1)
    with client.started("-m", "huffleraft", "kv", "watch", "n", "--after", "1") as watch:
        assert b" n" in watch.stdout.readline().replace(b"\t", b" ")


@pytest.mark.parametrize(
    "command", ["status", "members", "verify", "snapshot", "upgrade", "log-level info", "transfer"]
)
def test_a_cluster_command_works(client, command):
    client.run(f"huffleraft cluster {command}")


def test_a_backup_replaces_a_file_and_opens_on_linux(client):
    # phasespace-labs/palinode, issue 168, and okpy/ok-client, issue 339
    (client.folder / "日本.backup").write_bytes(b"old")

    client.run("huffleraft cluster backup 日本.backup")

    assert on_linux("huffleraft inspect snapshot", client.folder / "日本.backup").returncode == 0


# Histories and runs.


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_history_can_be_piped(windows, encoding):  # mpfaffenberger/code_puppy, pull request 778
    given = STALE.encode(encoding)

    assert b"2 of 2" in windows.run("jepsen_lite check -m register -", given=given, code=1)
    assert windows.run("jepsen_lite export -", given=given).count(b"}\r\n") == 4


@pytest.mark.parametrize("package", ["huffleraft", "jepsen_lite"])
def test_a_closed_pipe_ends_a_command_quietly(windows, package):  # python/cpython, issue 79935
    program = f"""if True:
        import os, subprocess, sys
        reader, writer = os.pipe()
        os.close(reader)
        sys.exit(subprocess.call([sys.executable, "-m", "{package}", "--help"], stdout=writer))
    """

    assert windows.python("-c", program, code=141) == b""


@pytest.mark.parametrize(
    "options",
    [
        "--simulated",
        "--simulated --plant lost-write",
        "--simulated --machine counter:Counter",
        "--workload set --faults kill",
    ],
)
def test_a_stored_run_gets_the_same_results_as_on_linux(windows, options, monkeypatch):
    monkeypatch.chdir(windows.folder)
    (windows.folder / "counter.py").write_text(COUNTER)
    done = on_linux(
        f"jepsen_lite run --nodes 3 --seed 1 --time-limit 8 {options} --runs", windows.folder
    )
    assert done.returncode in ({1} if "--plant" in options else {0, 2}), done
    run = (windows.folder / "latest").resolve(strict=True)
    expected = json.loads(on_linux("jepsen_lite check --json", run).stdout)
    (run / "report.html").unlink()
    for file in (*run.glob("*.json*"), run / "run.toml"):  # as Git may convert them
        file.write_bytes(file.read_bytes().replace(b"\n", b"\r\n"))

    output = windows.run("jepsen_lite check --json", run.name, code=done.returncode)

    assert json.loads(output) == expected
    assert "</svg>" in (run / "report.html").read_text("utf-8")


def test_the_fixture_fails_only_the_tests_that_use_it(windows):
    tests = "def test_chaos(jepsen): pass\ndef test_other(): pass\n"
    (windows.folder / "test_it.py").write_text(tests)

    output = windows.run("pytest", code=1)

    assert b"1 passed, 1 error" in output
    assert re.search(rb"_\r\nthe fixture `jepsen` does not work on Windows[^\n]*\n=", output)
