"""Crash tests and `doctor` in a default container. A process that is left behind fails a test."""

import os
import re

import pytest

from tests.support.container import ROOT

pytestmark = pytest.mark.full

README = (ROOT / "README.md").read_text("utf-8")
CARELESS = re.search(r"^    (jepsen-lite crash-test .*)", README, re.MULTILINE)[1]
DOCTOR = "jepsen-lite doctor | sed /^Targets/q"  # Trying the targets takes longest.
CAREFUL = f"{CARELESS} --fail-on-gaps --run 'echo new > t; sync t; mv t f'"


@pytest.mark.parametrize(
    "command, code, verdict",
    [
        (CARELESS, 1, "false"),
        (CAREFUL, 0, "true"),
        (f"{CAREFUL} --check 'setsid --fork tail -f f; grep -x -e old -e new f'", 0, "true"),
    ],
)
def test_an_ordinary_user_can_run_the_crash_test_of_the_readme(
    shell, tmp_path, command, code, verdict
):
    done = shell(command)
    assert done.returncode == code, done.stdout + done.stderr
    assert f"verdict: {verdict}" in done.stdout
    assert [path.name for path in tmp_path.iterdir()] == ["runs"]


def test_an_ordinary_user_can_replay_what_root_has_recorded_and_shared(shell, tmp_path):
    assert shell(f"{CARELESS} --dir /run/ci/data --runs ci", as_root=True).returncode == 1
    replay = f"jepsen-lite crash-test --replay ci/latest {CARELESS[CARELESS.index('--check') :]}"
    assert "Permission denied" in shell(replay).stderr
    assert shell("chmod a+r ci/latest/recording", as_root=True).returncode == 0
    done = shell(replay)
    assert "verdict: false" in done.stdout, done.stdout + done.stderr
    assert {path.name for path in tmp_path.iterdir()} == {"ci", "runs"}


def test_the_one_remedy_of_doctor_is_complete(shell):
    before = shell(DOCTOR).stdout
    assert "the recorder will be ptrace" in before
    (options,) = re.findall(r"`(--.*?)`", before)
    assert options in (ROOT / "docs/platforms.md").read_text("utf-8")
    if os.geteuid() or not all(map(os.path.exists, re.findall(r"/dev/\S+", options))):
        pytest.skip("only root can follow the remedy, on a host that has the devices")

    after = shell(DOCTOR, options=options.split()).stdout

    assert "the recorder will be fuse\n" in after
    for row in ("namespaces", "disks", "other users"):
        assert re.search(f"{row} +no", before)
        assert re.search(f"{row} +yes", after), after
