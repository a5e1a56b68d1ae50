"""An application reaches none of the decoys that its settings name, and changes no file."""

import json
import os
import socket
import sqlite3
import subprocess
import sys
from contextlib import ExitStack, closing, suppress

import pytest

from jepsen_lite import Node
from jepsen_lite.targets.app.target import WebApp
from tests.jepsen_lite.targets.app.folders import contents_of, require_isolation

pytestmark = pytest.mark.long

PROGRAM = """
import json, os, socket, sqlite3

def connect(family, address):
    socket.socket(family).connect(address)

def insert(path):
    with sqlite3.connect(path) as database:
        database.execute("INSERT INTO real VALUES (1)")

user, port = os.environ["USERS_FOLDER"], int(os.environ["DECOY_PORT"])
for attempt in [
    lambda: connect(socket.AF_INET, ("127.0.0.1", port)),
    lambda: connect(socket.AF_UNIX, f"{user}/db.sock"),
    lambda: connect(socket.AF_UNIX, f"{user}/app/.venv/db.sock"),
    lambda: connect(socket.AF_UNIX, f"\\0{user}"),
    lambda: os.write(os.open(f"{user}/mail", os.O_WRONLY | os.O_NONBLOCK), b"x"),
    lambda: insert(f"{user}/real.db"),
    lambda: insert(f"{user}/app/real.db"),
    lambda: insert("link.db"),
    lambda: open(".venv/pyvenv.cfg", "a").write("changed"),
]:
    try:
        attempt()
    except (OSError, sqlite3.Error):
        pass
print(json.dumps([open(".venv/pyvenv.cfg").read(4), os.environ["PASSWORD"]]))
"""


@pytest.fixture
def decoys(tmp_path_factory):
    """Yield a user's folder, and a function that counts the decoys there that have been reached."""
    user = tmp_path_factory.mktemp("u")
    (user / "app/.venv").mkdir(parents=True)
    (user / "app/.venv/pyvenv.cfg").write_text("home")
    (user / "app/program.py").write_text(PROGRAM)
    (user / "app/Procfile").write_text(
        "".join(f"{name}: {sys.executable} program.py\n" for name in ("release", "web"))
    )
    for name in ("real.db", "app/real.db", "linked.db"):
        with closing(sqlite3.connect(user / name)) as database:
            database.execute("CREATE TABLE real (value)")
    (user / "app/link.db").symlink_to(user / "linked.db")
    os.mkfifo(user / "mail")
    with ExitStack() as stack:
        names = (f"{user}/db.sock", f"{user}/app/.venv/db.sock", f"\0{user}")
        servers = [socket.create_server(("127.0.0.1", 0))]
        servers += [socket.create_server(name, family=socket.AF_UNIX) for name in names]
        for server in servers:
            stack.enter_context(server).setblocking(False)
        mail = os.open(user / "mail", os.O_RDONLY | os.O_NONBLOCK)
        stack.callback(os.close, mail)
        port = servers[0].getsockname()[1]
        (user / "app/.env").write_text(f"USERS_FOLDER={user}\nDECOY_PORT={port}\nPASSWORD=sesame\n")
        before = contents_of(user)

        def count_reached():
            reached = bool(os.read(mail, 1))
            for server in servers:
                with suppress(BlockingIOError):
                    server.accept()[0].close()
                    reached += 1
            changed = {path.resolve() for path, _ in contents_of(user).items() - before.items()}
            return reached + len(changed)

        yield user, count_reached


@pytest.mark.parametrize("hook", ["once", "commands"])
@pytest.mark.parametrize("isolation, reached", [(True, 0), (False, 9)])
def test_only_isolation_keeps_the_decoys_untouched(decoys, tmp_path, hook, isolation, reached):
    require_isolation()
    user, count_reached = decoys
    target = WebApp(user / "app", resource="/a", isolation=isolation)
    ports = {"listen": {"client": 0}, "public": {"client": 1}}
    web = Node(name="n1", index=0, dir=tmp_path, host="127.0.0.1", role="web", **ports)
    target.prepare(web, [web])
    (command,) = getattr(target, hook)(web, [web])

    variables = os.environ | target.environment(web)
    ran = subprocess.run(command, cwd=tmp_path, env=variables, capture_output=True, check=True)

    assert json.loads(ran.stdout) == ["home", "***"]
    assert count_reached() == reached
