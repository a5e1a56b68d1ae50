"""An ordinary user in a default container finds the tutorial's third bug, and its fix passes."""

import shutil
import subprocess
import sys

import pytest

from tests.end_to_end.test_tutorial import BLOCKS, CONFTEST, EXAMPLE, patched
from tests.support.container import in_container, require_container

pytestmark = [pytest.mark.full, pytest.mark.timeout(600)]


@pytest.mark.parametrize("is_fixed", [False, True])
def test_the_missing_sync_of_the_directory(tmp_path, is_fixed):
    require_container()
    shutil.copytree(EXAMPLE, tmp_path, dirs_exist_ok=True, ignore=shutil.ignore_patterns("runs"))
    tmp_path.chmod(0o777)
    (tmp_path / "conftest.py").write_text(CONFTEST, "utf-8")
    server = tmp_path / "server.py"
    diffs = [text for language, text in BLOCKS if language == "diff"]
    for diff in diffs if is_fixed else diffs[:-1]:
        server.write_text(patched(server.read_text("utf-8"), diff), "utf-8")
    _, _, *words = BLOCKS[-1][1].splitlines()[0].split()
    main = "import conftest, jepsen_lite.cli; jepsen_lite.cli.main()"
    command = [sys.executable, "-c", main, *words, "--seed=1", "--time-limit=2"]

    run = subprocess.run(
        in_container(*command), cwd=tmp_path, capture_output=True, text=True, check=False
    )

    assert run.returncode == (0 if is_fixed else 1), run.stdout + run.stderr
    assert is_fixed or "its rename to guests.json was undone" in run.stdout
