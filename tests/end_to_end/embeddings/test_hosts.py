"""The snippets of docs/embed/node.md run under the programs for which they are written."""

import os
import re
import signal
from contextlib import contextmanager, suppress

import pytest

from tests.project.test_docs import DOCS, blocks
from tests.support.nodes import ask
from tests.support.processes import Running

pytestmark = pytest.mark.full

HALTING_TEST = """
@pytest.mark.asyncio
async def test_a_halt(store):
    from huffleraft.errors import HuffleraftError, StorageFailed
    store._node.end_because(StorageFailed("the disk is gone"))
    with pytest.raises(HuffleraftError):
        await store.changes("never")
"""
RELOADER = """
from werkzeug.serving import run_simple
run_simple("127.0.0.1", 0, app, use_reloader=True)
"""


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Saves the snippet that contains *word* as `snippet.py`, and runs `python -m COMMAND...`."""
    monkeypatch.chdir(tmp_path)

    @contextmanager
    def running(word, *command, more=""):
        (text,) = (text for _, text in blocks(DOCS / "embed/node.md") if word in text)
        (tmp_path / "snippet.py").write_text(text + more)
        home = dict.fromkeys(("HOME", "XDG_RUNTIME_DIR"), str(tmp_path))  # for gunicorn's socket
        with Running(module=("-m", *command), env=home) as process:
            try:
                yield process
            finally:
                with suppress(ProcessLookupError):
                    os.killpg(process.process.pid, signal.SIGKILL)

    return running


def url_of(server):
    return re.search(r"http://\S+", server.line("Listening at"))[0] + "/"


def test_a_pytest_asyncio_fixture_closes_its_node_and_reports_a_halt(run):
    pytest.importorskip("pytest_asyncio")
    options = ("--disable-plugin-autoload", "-pasyncio", "-Werror", "snippet.py")
    options += ("-o", "asyncio_default_fixture_loop_scope=function")
    options += ("--basetemp=temp",)  # otherwise it also deletes the folders of earlier test runs
    with run("pytest_asyncio", "pytest", *options, more=HALTING_TEST) as tests:
        tests.end()
        tests.line("2 passed, 1 error")
        tests.line("ERROR snippet.py::test_a_halt - huffleraft.errors")


def test_gunicorn_replaces_and_stops_a_worker_whose_node_is_open(run, tmp_path):
    pytest.importorskip("gunicorn")
    with run("wsgi", "gunicorn", "-b127.0.0.1:0", "--max-requests=2", "snippet:app") as server:
        assert [ask("GET", url_of(server))[1] for _ in range(3)] == [b"1", b"2", b"3"]
        assert list(tmp_path.glob("data/wsgi/*-wal"))
        server.send(signal.SIGTERM)
        assert server.end() == 0
    assert server.report().count("Booting worker") == 2
    assert not re.search("Traceback|TIMEOUT|SIGKILL", server.report())
    assert not list(tmp_path.glob("data/wsgi/*-wal")), "the node has closed"


def test_a_worker_cannot_use_a_preloaded_node_but_exits(run):
    pytest.importorskip("gunicorn")
    with run("wsgi", "gunicorn", "-b127.0.0.1:0", "--preload", "snippet:app") as server:
        assert ask("GET", url_of(server))[0] == 500
        server.line("a forked child cannot use")
        server.send(signal.SIGTERM)
        assert server.end() == 0
    assert "SIGKILL" not in server.report()


def test_the_reloader_of_werkzeug_is_refused_and_exits(run):
    pytest.importorskip("werkzeug")
    with run("wsgi", "snippet", more=RELOADER) as server:
        assert server.end() == 1
        server.line("DataDirLocked")
