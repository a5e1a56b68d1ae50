"""However a run ends, no mount and no process remains, for root and for an ordinary user."""

import asyncio
import os
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import contextmanager
from pathlib import Path

import pytest

from jepsen_lite.machine.cluster.leftovers import clean, clean_all
from jepsen_lite.machine.disks import drive
from jepsen_lite.machine.disks.client import (
    DisksFailed,
    DisksUnavailable,
    open_disks,
    why_unavailable,
)
from jepsen_lite.plan import CrashModel
from tests.jepsen_lite.machine.cluster.forking import eventually, states
from tests.jepsen_lite.machine.disks.machine import machine_in, require_disks

ROOT = Path(__file__).parents[4]
NOBODY = ("setpriv", "--reuid=65534", "--regid=65534", "--clear-groups")
SHARING = ("unshare", "--mount", "--propagation=shared")  # as under systemd


@contextmanager
def harness(moment, network="proxy", *, as_nobody=False, name="run"):
    """Yield a harness, its folder, and the pids of its disk process and its node."""
    require_disks()
    if as_nobody:
        check = f"unshare -Urm {sys.executable} -I -S -c '' && test -r {ROOT}/pyproject.toml"
        check += " -a -w /dev/fuse -a -w /dev/net/tun"
        if os.getuid() or subprocess.run([*NOBODY, "sh", "-c", check], check=False).returncode:
            pytest.skip("cannot switch to an ordinary user who has namespaces and this checkout")
    with tempfile.TemporaryDirectory() as parent:  # other users cannot enter `tmp_path`
        folder = Path(parent, name)
        folder.mkdir()
        for path in (parent, folder) if as_nobody else ():
            os.chown(path, 65534, 65534)
        command = [
            sys.executable,
            "-m",
            "tests.jepsen_lite.machine.disks.doomed",
            folder,
            network,
            moment,
        ]
        with subprocess.Popen(
            [*(() if os.getuid() else SHARING), *(NOBODY if as_nobody else ()), *command],
            cwd=ROOT,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            start_new_session=True,
        ) as process:
            try:
                disks, node, user = map(int, process.stdout.readline().split())
                assert user == (65534 if as_nobody else os.getuid())
                assert " jepsen-lite " not in Path(f"/proc/{process.pid}/mountinfo").read_text()
                yield process, folder, [disks, node]
            finally:
                process.kill()
                process.wait()
                clean(folder)


def wait_for_exit(pids):
    start = time.monotonic()
    asyncio.run(eventually(lambda: not states(pids)))
    assert time.monotonic() - start < drive.STALL_SECONDS_MAX, "only the time limit ended it"


@pytest.mark.full
@pytest.mark.parametrize(
    "moment, network, as_nobody, number",
    [
        ("held", "proxy", False, signal.SIGKILL),
        ("frozen", "namespaces", False, signal.SIGKILL),
        ("held", "namespaces", True, signal.SIGKILL),
        ("frozen", "proxy", True, signal.SIGKILL),
        ("frozen", "proxy", False, signal.SIGINT),
    ],
)
def test_the_disk_process_cleans_up_after_its_harness(moment, network, as_nobody, number):
    with harness(moment, network, as_nobody=as_nobody) as (process, folder, pids):
        os.killpg(process.pid, number)
        wait_for_exit([process.pid, *pids])
        assert not (folder / "nodes/n1/data").is_symlink()
        assert (folder / "nodes/n1/data/file").read_text() == "written"


@pytest.mark.long
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGINT])
def test_a_forked_child_of_the_harness_does_not_keep_the_disks_alive(number):
    with harness("forked") as (process, _, pids):
        process.send_signal(number)
        wait_for_exit(pids)


@pytest.mark.long
@pytest.mark.parametrize("name", ["run", "too-deep-for-a-socket" * 3])
@pytest.mark.parametrize("kills_disks", [False, True])
def test_clean_leaves_a_real_directory_and_spares_a_live_run(name, kills_disks):
    with harness("held", name=name) as (process, folder, pids):
        data = folder / "nodes/n1/data"
        assert clean_all([folder]) == {}
        assert (data / "file").read_text() == "written"
        if kills_disks:
            os.kill(pids[0], signal.SIGKILL)
        process.kill()
        process.wait()
        clean_all([folder])
        assert states(pids) == []
        assert not data.is_symlink()
        assert [path.read_text() for path in data.iterdir()] == ([] if kills_disks else ["written"])


@pytest.mark.long
@pytest.mark.anyio
async def test_the_death_of_the_disk_process_is_an_error(tmp_path):
    async def run():
        async with machine_in(tmp_path) as machine:
            os.kill(machine.disks.pid, signal.SIGKILL)
            with pytest.raises(DisksFailed, match="has exited"):
                await machine.counts()

    with pytest.raises(DisksFailed, match="exited with code -9"):
        await run()
    assert list((tmp_path / "nodes/n1/data").iterdir()) == []


@pytest.mark.long
@pytest.mark.anyio
async def test_a_machine_without_fuse_gets_the_reason_and_the_remedy(tmp_path, monkeypatch):
    require_disks()
    monkeypatch.setenv("JEPSEN_LITE_FUSE_DEVICE", "/nonexistent")
    assert "cannot open /nonexistent" in why_unavailable()
    assert "sudo modprobe fuse" in why_unavailable()
    with pytest.raises(DisksUnavailable, match="cannot open /nonexistent"):
        async with open_disks(tmp_path, CrashModel.EXT4):
            pass
