"""What `WebApp` reads from an application's folder and from its options."""

import pytest

from jepsen_lite import Node
from jepsen_lite.campaign.target_plans import plans_for
from jepsen_lite.targets.app.folder import Folder
from jepsen_lite.targets.app.target import WebApp


@pytest.fixture
def folder(tmp_path, monkeypatch):
    for name in ("DATABASE_URL", "REDIS_URL"):
        monkeypatch.delenv(name, raising=False)
    (tmp_path / "Procfile").write_text("web: serve\n")
    return tmp_path


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_files_are_read_as_people_save_them(folder, encoding):
    procfile = "release: migrate\r\n# web: old\r\nweb:serve :$PORT\r\n\r\nmail-worker: work\r\n"
    (folder / "Procfile").write_bytes(procfile.encode(encoding))
    (folder / ".env").write_bytes('A=é\r\nexport B="${A} b" # why\r\n'.encode(encoding))

    read = Folder(folder, None)

    assert read.release == "migrate"
    assert read.processes == {"web": "serve :$PORT", "mail-worker": "work"}
    assert read.variables == {"A": "é", "B": "é b"}


@pytest.mark.parametrize(
    "files, roles",
    [
        ({}, "web"),
        ({"src/settings.py": "dj_database_url.config()"}, "db web"),
        ({"a.js": "env.REDIS_URL", "Procfile": "web: a $PGHOST\nw: b\nredis: c"}, "db redis web w"),
        ({"a.py": "DATABASE_URL", ".env": "DATABASE_URL=sqlite:///a.db"}, "web"),
        ({"a.py": "REDIS_URL", ".env": "REDIS_URL=\nDATABASE_URL=postgres://real"}, "db web"),
        ({"README.md": "REDIS_URL", "node_modules/a.js": "REDIS_URL"}, "web"),
        ({"runs/20270101T000000Z-1/log": "REDIS_URL"}, "web"),
    ],
)
def test_the_roles_are_the_processes_and_the_services_that_they_need(folder, files, roles):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)

    assert [role.name for role in WebApp(folder).roles] == roles.split()


def test_a_linked_environment_is_on_the_path(folder, tmp_path_factory):
    (shared := tmp_path_factory.mktemp("venv") / "bin").mkdir()
    shared.with_name("pyvenv.cfg").touch()
    (folder / ".venv").symlink_to(shared.parent)

    assert Folder(folder, None).programs() == [folder.resolve() / ".venv/bin"]


def test_every_file_of_variables_has_secrets(folder):
    (folder / "api").mkdir()
    (folder / "api/.env").write_text("A=one")
    (folder / ".env.local").write_text("B=two")
    (folder / ".env.gpg").write_bytes(b"\x85\xff\xc3(")

    assert set(Folder(folder, None).secrets()) == {"one", "two"}


def test_a_campaign_records_no_secret_option(folder):
    options = {"folder": folder, "login": "ann:swordfish", "until": "done"}

    plan = plans_for("app", options, {})(1)

    assert ("login=ann:swordfish" in plan.words, "swordfish" in plan.command) == (True, False)
    assert "until=done" in plan.command
    assert plan.continues(plan.command)


def test_our_database_replaces_the_users_and_keeps_its_driver(folder):
    (folder / ".env").write_text("DATABASE_URL=postgresql+asyncpg://me@real/data\nPORT=80\nA=b")
    common = {"index": 0, "dir": folder, "host": "127.0.0.1"}
    db = Node(name="n1", role="db", listen={"client": 1}, public={"client": 2}, **common)
    web = Node(name="n2", role="web", listen={"client": 3}, public={}, peers=[db], **common)

    given = WebApp(folder).variables(web)

    url = "postgresql+asyncpg://jepsen:{PGPASSWORD}@127.0.0.1:2/postgres".format(**given)
    assert (given["DATABASE_URL"], given["PORT"], given["A"]) == (url, "3", "b")


@pytest.mark.parametrize(
    "options, message",
    [
        ({"create": "POST /a $N"}, "given together"),
        ({"create": 'POST /a {"n": }', "fetch": "/a/{id}"}, "single quotes"),
        ({"create": "POST /a n=$N", "fetch": "/a"}, "the path of one object"),
        ({"isolation": False}, "name the harmless ones"),
        ({"login": "ann"}, "USER:PASSWORD"),
        ({"header": "sesame"}, "NAME: VALUE"),
    ],
)
def test_a_wrong_option_is_refused(folder, options, message):
    with pytest.raises(ValueError, match=message):
        WebApp(folder, **options)
