"""What `WebApp` reads from an application's folder and from its options."""

import pytest

from jepsen_lite import Node
from jepsen_lite.campaign.target_plans import plans_for
from jepsen_lite.plan import InvalidPlan
from jepsen_lite.run.launch import new_run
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
    procfile = "release: migrate\r\n# web: old\r\nweb:serve :$PORT\r\n\r\n mail-worker: work\r\n"
    (folder / "Procfile").write_bytes(procfile.encode(encoding))
    (folder / ".env").write_bytes('A=é\r\nexport B="${A} b" # why\r\n'.encode(encoding))

    read = Folder(folder, None)

    assert read.release == "migrate"
    assert read.processes == {"web": "serve :$PORT", "mail-worker": "work"}
    assert read.variables({}) == {"A": "é", "B": "é b"}


@pytest.mark.parametrize(
    "name, text",
    [
        ("Procfile", "web: a\n\nworker:\n  work\n"),
        ("Procfile", "web: a\n# again\nweb: b\n"),
        (".env", 'A=b\n\nC="open\nD=e\n'),
        (".env", "A=b\n\nC: d\n"),
    ],
)
def test_a_line_that_cannot_be_understood_is_refused(folder, name, text):
    (folder / name).write_text(text)
    with pytest.raises(InvalidPlan, match=f"{name}, line 3: expected"):
        Folder(folder, None)


def test_a_process_can_be_left_out_and_is_then_a_gap(folder):
    (folder / "Procfile").write_text("web: serve\nconsole: python\nworker: work\n")

    run = new_run(WebApp(folder, without="console"))

    assert [role.name for role in run.system.target.roles] == ["web", "worker"]
    assert [gap.subject for gap in run.gaps] == ["console"]


@pytest.mark.parametrize("faults, has_sweep", [(None, True), ("kill-one,crash", False)])
def test_only_the_default_faults_begin_with_a_sweep_and_their_command_does_too(
    folder, faults, has_sweep
):
    (folder / ".env").write_text("REDIS_URL=redis://real")
    plan = new_run(WebApp(folder), faults=faults).plan
    assert (plan.has_short_sweep, "--faults" not in plan.command()) == (has_sweep, has_sweep)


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


def test_an_option_that_quotes_a_secret_is_a_secret_too(folder):
    (folder / ".env").write_text("API_KEY=swordfish")
    options = {
        "folder": folder,
        "create": 'POST /a {"n": $N, "key": "swordfish"}',
        "fetch": "/a/{id}",
    }

    plan = plans_for("app", options, {})(1)

    assert ("swordfish" in plan.command, "fetch=/a/{id}" in plan.command) == (False, True)


def test_our_database_replaces_the_users_and_keeps_its_driver(folder):
    real = "DATABASE_URL=postgresql+asyncpg://me@real/data\nPORT=80\n"
    (folder / ".env").write_text(real + "A=${UNSET:-b}\nQUEUE=${DATABASE_URL}")
    common = {"index": 0, "dir": folder, "host": "127.0.0.1"}
    db = Node(name="n1", role="db", listen={"client": 1}, public={"client": 2}, **common)
    web = Node(name="n2", role="web", listen={"client": 3}, public={}, peers=[db], **common)

    given = WebApp(folder).variables(web)

    url = "postgresql+asyncpg://jepsen:{PGPASSWORD}@127.0.0.1:2/postgres".format(**given)
    assert (given["DATABASE_URL"], given["PORT"], given["A"]) == (url, "3", "b")
    assert given["QUEUE"] == url


@pytest.mark.parametrize(
    "options, message",
    [
        ({"create": "POST /a $N"}, "given together"),
        ({"create": 'POST /a {"n": }', "fetch": "/a/{id}"}, "single quotes"),
        ({"create": "POST /a n=$N", "fetch": "/a"}, "the path of one object"),
        ({"isolation": False}, "name the harmless ones"),
        ({"login": "ann"}, "USER:PASSWORD"),
        ({"login_request": "/login"}, "a method, a path and a body"),
        ({"openapi": "missing.json"}, "must be a file, or a path"),
        ({"openapi": "Procfile"}, "is not an OpenAPI or Swagger description"),
        ({"without": "web"}, "it has only web"),
        ({"header": "sesame"}, "NAME: VALUE"),
    ],
)
def test_a_wrong_option_is_refused(folder, options, message):
    with pytest.raises(ValueError, match=message):
        WebApp(folder, **options)
