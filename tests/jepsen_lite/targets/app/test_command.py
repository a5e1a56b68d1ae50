"""`jepsen-lite app`, on real processes."""

import subprocess
import sys

import pytest

from jepsen_lite.cli import main
from jepsen_lite.errors import TargetError
from jepsen_lite.targets.services import RedisService
from tests.jepsen_lite.targets.app.folders import contents_of, shop_in

pytestmark = pytest.mark.long


def app(capsys, folder, *arguments):
    with pytest.raises(SystemExit) as exited:
        main(["app", str(folder), "--runs", str(folder.with_name("runs")), *arguments])
    return exited.value.code, "".join(capsys.readouterr())


def test_a_loss_is_found_without_revealing_a_secret(tmp_path, capsys):
    folder = shop_in(tmp_path / "app", MODE="forgetful", KEY="open-sesame")
    (folder / ".env.local").write_text("LOCAL=barracuda")
    (folder / "keys.json").write_text("haddock")
    before, secrets = contents_of(folder), ("--header", "X-Key: hunter2", "--login", "a:swordfish")

    code, output = app(capsys, folder, "--faults", "crash", "--resource", "/authors", *secrets)

    assert (code, "lost after" in output) == (1, True), output
    assert contents_of(folder) == before
    written = b"".join([output.encode(), *contents_of(tmp_path / "runs").values()])
    assert b"starting with the key ***" in written
    assert b"asked with Basic ***" in written
    hidden = b"open-sesame", b"hunter2", b"swordfish", b"barracuda", b"haddock"
    assert not [one for one in hidden if one in written]


@pytest.fixture
def _redis():
    try:
        RedisService().version()
    except TargetError as missing:
        pytest.skip(str(missing))


@pytest.mark.full
@pytest.mark.usefixtures("_redis")
def test_the_default_sweep_names_the_message_whose_failure_is_ignored(tmp_path, capsys):
    redis = {"REDIS_URL": "redis://real", "CACHE": "${REDIS_URL}"}
    folder = shop_in(tmp_path / "app", MODE="careless", KEY="to accept", **redis)

    code, output = app(capsys, folder, "--resource", "/authors")

    cause = "After the SET from web to redis was lost in a connection reset during POST /authors"
    assert (code, cause in output, "did the same to a new" in output) == (1, True, True), output
    # Redis logs that it is "Ready to accept connections".
    assert "Ready *** connections" in (tmp_path / "runs/latest/nodes/n1/log").read_text()


@pytest.mark.usefixtures("_redis")
def test_an_application_that_ignores_its_service_is_unknown(tmp_path, capsys):
    code, output = app(capsys, shop_in(tmp_path / "app", REDIS_URL="redis://real"))
    assert (code, "without connecting to REDIS_URL" in output) == (2, True), output


@pytest.mark.full
@pytest.mark.parametrize("name, advice", [("web", "before it responds"), ("job", "--without job")])
def test_a_process_that_cannot_start_is_reported_with_its_log(tmp_path, capsys, name, advice):
    folder = shop_in(tmp_path / "app")
    processes = {"web": f"{sys.executable} shop.py", name: "echo no luck; exit 1"}
    (folder / "Procfile").write_text("".join(f"{one}: {processes[one]}\n" for one in processes))

    code, output = app(capsys, folder)

    assert (code, "says:\n    no luck" in output, advice in output) == (253, True, True), output


def test_a_server_on_another_port_is_pointed_out(tmp_path):
    folder = shop_in(tmp_path / "app")
    command = [
        sys.executable,
        "-u",
        "-m",
        "jepsen_lite",
        "app",
        folder,
        "--runs",
        tmp_path / "runs",
    ]
    command += ["--command", f"PORT=8123 {sys.executable} shop.py"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as run:
        _heading, line = run.stdout.readline(), run.stdout.readline()
        run.terminate()
    assert line == "web listens on port 8123, but not on $PORT\n"


def test_a_machine_that_cannot_isolate_starts_nothing(tmp_path):
    folder = shop_in(tmp_path / "app")
    (folder / "Procfile").write_text(f"release: touch {tmp_path}/ran\nweb: touch {tmp_path}/ran\n")
    forbid = 'echo 0 > /proc/sys/user/max_user_namespaces && exec "$@"'  # in our own namespace
    command = ["unshare", "--map-root-user", "sh", "-c", forbid, "sh", sys.executable, "-m"]
    command += ["jepsen_lite", "app", folder, "--runs", tmp_path / "runs"]

    ran = subprocess.run(command, capture_output=True, text=True, check=False)

    assert (ran.returncode, "give --no-isolation" in ran.stderr) == (253, True), ran.stderr
    assert not (tmp_path / "ran").exists()
