"""A forked program must behave like one that was executed."""

import os
import signal
import sys
from importlib.util import find_spec

import pytest

from jepsen_lite.machine.cluster.family import Family, tag_of
from jepsen_lite.machine.cluster.process_state import is_gone, read_stat
from jepsen_lite.machine.disks.client import open_disks, why_unavailable, why_untraceable
from jepsen_lite.machine.disks.values import LOSE_ALL
from jepsen_lite.machine.forking.client import ForkFailed, open_fork_servers
from jepsen_lite.plan import CrashModel
from jepsen_lite.targets.huffleraft.host import NODE_IMPORTS

pytestmark = [
    pytest.mark.anyio,
    pytest.mark.long,
    pytest.mark.skipif(sys.platform != "linux", reason="fork servers need Linux"),
]


@pytest.fixture
def anyio_backend():
    return "asyncio"


@pytest.fixture
def log(tmp_path, monkeypatch):
    """Provides the module `program`, which executes its argument, and a file for its errors."""
    (tmp_path / "program.py").write_text("import os, signal, sys; exec(sys.argv[1])")
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("PYTHONHASHSEED", raising=False)
    with (tmp_path / "log").open("ab") as file:
        yield file


async def test_each_fork_starts_afresh_and_reports_its_output_and_its_exit(tmp_path, log):
    (tmp_path / "state.py").write_text("runs = 0")
    code = "s = sys.modules['state']; s.runs += 1; print(s.runs, hash('a')); sys.exit('failed')"
    family, outputs = Family(tmp_path), []

    async with open_fork_servers("program", ["state", "not_installed"]) as servers:
        for _ in range(3):
            process = await servers.spawn([code], family, log, None)
            outputs.append((await process.stdout.read()).split())
            assert await process.wait() == 1

        process = await servers.spawn(["signal.pause()"], family, log, None)
        parent = read_stat(process.pid).parent
        assert [one.pid for one in family.members()] == [process.pid]
        assert (tag_of(process.pid), os.getsid(process.pid)) == (family.tag(), process.pid)
        await family.kill()
        assert (await process.stdout.read(), await process.wait()) == (b"", -signal.SIGKILL)

    assert is_gone(parent)
    assert [runs for runs, _ in outputs] == [b"1"] * 3
    assert outputs[0][1] != outputs[1][1]
    assert (tmp_path / "log").read_text() == "failed\n" * 3


async def test_a_server_that_cannot_start_reports_why(tmp_path, log):
    (tmp_path / "broken.py").write_text("1 / 0")

    with pytest.raises(ForkFailed, match="ZeroDivisionError"):
        async with open_fork_servers("program", ["broken"]):
            pass


@pytest.mark.parametrize("traced", [False, True])
async def test_a_power_loss_takes_what_a_fork_has_not_synced(tmp_path, log, traced):
    if why := why_untraceable() if traced else why_unavailable():
        pytest.skip(why)
    data = tmp_path / "n1" / "data"
    data.mkdir(parents=True)
    (data / "file").touch()
    code = (
        "f = os.open('n1/data/file', os.O_WRONLY | os.O_APPEND); "
        "os.write(f, b'synced '); os.fsync(f); os.write(f, b'lost '); "
        "print(open('/proc/sys/kernel/random/boot_id').read())"
    )
    boot_ids = set()

    async with (
        open_fork_servers("program", []) as servers,
        open_disks(tmp_path, CrashModel.STRICT, traced=traced) as disks,
    ):
        await disks.attach("n1", data)
        for image in ("first", "second"):
            process = await servers.spawn([code], Family(tmp_path), log, disks.entrance("n1"))
            boot_ids.add(await process.stdout.read())
            assert await process.wait() == 0, (tmp_path / "log").read_text()
            await disks.freeze(["n1"])
            await disks.lose_power("n1", LOSE_ALL, image)

    assert (data / "file").read_text() == "synced synced "
    assert len(boot_ids) == 2


def test_the_modules_that_are_imported_for_nodes_exist():
    assert all(find_spec(name) for name in NODE_IMPORTS if name.startswith("huffleraft"))
