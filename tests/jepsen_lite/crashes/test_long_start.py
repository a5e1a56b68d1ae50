"""A service that saves six settings safely at each start, and then rewrites its data in place."""

import shlex
import subprocess
import sys

import pytest

from tests.jepsen_lite.machine.disks.machine import require_disks
from tests.jepsen_lite.report.reading import one, parse, rows

pytestmark = pytest.mark.long

SERVICE = """
import os, sys

def overwrite(name, value):
    with open(name, "w") as file:
        print(value, file=file, flush=True)
        os.fsync(file)

def save(name, value):
    overwrite("draft", value)
    os.rename("draft", name)
    os.fsync(os.open(".", os.O_RDONLY))

items = open("items").read().strip()
for number in range(6):
    save(f"setting-{number}", number)
globals()[sys.argv[1]]("items", items)
save("items", items + "\\n2")
print(2, flush=True)
"""
CHECK = 'for item in 1 $(cat); do grep -qx $item items || { echo "$item is gone"; exit 1; }; done'


@pytest.mark.parametrize("rewrite, code", [("overwrite", 1), ("save", 0)])
def test_only_a_rewrite_in_place_fails_at_the_thirteenth_sync(tmp_path, rewrite, code):
    require_disks()
    run = shlex.join([sys.executable, "-ISc", SERVICE, rewrite])
    options = ["--setup", "echo 1 > items", "--run", run, "--check", CHECK, "--timeout", "120"]
    command = [sys.executable, "-m", "jepsen_lite", "crash-test", *options]

    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)

    assert done.returncode == code, done.stdout + done.stderr
    if code:
        assert "1 is gone" in done.stdout
        failure = one(parse(tmp_path / "runs" / "latest" / "report.html"), "section")
        assert ["31", "kept", "truncate items to 0 bytes"] in rows(failure)
