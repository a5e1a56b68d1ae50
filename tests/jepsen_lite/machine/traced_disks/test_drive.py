"""The disks of traced nodes, through the same client as those on FUSE."""

import asyncio
import os
import signal
from subprocess import PIPE

import pytest

from jepsen_lite.machine.disks.values import LOSE_ALL
from jepsen_lite.machine.traced_disks.drive import file_time_ns
from tests.jepsen_lite.machine.disks.machine import TIMEOUT, machine_in, next_line

pytestmark = [pytest.mark.anyio, pytest.mark.long]

OPEN = "file = os.open('f', os.O_RDWR | os.O_CREAT)\n"


@pytest.fixture
async def machine(tmp_path):
    async with machine_in(tmp_path, traced=True) as machine:
        yield machine


async def output_of(command):
    process = await asyncio.create_subprocess_exec(*command, stdout=PIPE, env={"LANG": "C"})
    return (await process.communicate())[0]


async def test_a_held_sync_saves_nothing(machine):
    await machine.disks.hold_syncs("n1", 1)
    await machine.start(f"{OPEN}for _ in range(2): os.write(file, b'x' * 40960); os.fsync(file)")
    async with asyncio.timeout(TIMEOUT):
        while not (await machine.counts()).held_syncs:
            pass

    losses = await machine.lose_power(LOSE_ALL)

    assert (losses.calls[-1].name, losses.calls[-1].fate) == ("fsync", "in flight")
    assert (machine.directory / "f").read_bytes() == b"x" * 40960


async def test_only_a_power_loss_changes_the_boot_id(machine):
    command = machine.disks.wrap("n1", ["cat", "/proc/sys/kernel/random/boot_id"])
    first, second = await output_of(command), await output_of(command)
    await machine.lose_power()
    assert first == second != await output_of(command)


async def test_a_node_inherits_nothing_from_python(machine):
    command = ["sh", "-c", "echo $LC_CTYPE; grep SigIgn /proc/self/status; ls /proc/self/fd"]
    assert await output_of(machine.disks.wrap("n1", command)) == await output_of(command)


async def test_a_process_that_the_harness_has_not_started_is_refused(machine):
    command = ["sh", "-c", '"$@"; echo $?', "sh", *machine.disks.wrap("n1", ["true"])]
    assert await output_of(command) == b"1\n"


@pytest.mark.parametrize("is_running", [False, True])
async def test_a_file_of_the_target_survives(machine, is_running):
    await machine.run("")
    if not is_running:
        machine.kill()
        await machine.wait()
    settings = machine.directory / "settings"
    settings.write_text("new")
    while file_time_ns() <= settings.stat().st_ctime_ns:
        pass

    await machine.lose_power()

    counts = await machine.counts()
    assert settings.read_text() == "new"
    assert (counts.writes, counts.syncs, counts.unmodelled) == (0, 0, ())
    assert counts.untraced == ("settings",) * is_running


async def test_the_power_can_go_off_amid_new_threads_and_processes(machine):
    program = """
import threading
def work(name):
    open(name, 'a').write('x' * 5000)
    os.system(f'mv {name} {name}.old')
def repeat(name):
    while True:
        thread = threading.Thread(target=work, args=name)
        thread.start(); thread.join(); say()
for name in 'abc': threading.Thread(target=repeat, args=name).start()
"""
    for seed in range(5):
        await next_line(await machine.start(program))
        await machine.lose_power(seed)
    counts = await machine.counts()
    assert (counts.unmodelled, counts.untraced) == ((), ())


async def test_a_tracer_that_dies_takes_its_nodes_along_and_is_reported(machine):
    node = await machine.run("")
    os.kill(machine.disks.pid, signal.SIGKILL)
    assert await asyncio.wait_for(node.wait(), TIMEOUT) == -signal.SIGKILL
    assert (await machine.lose_power()).is_empty
    assert (await machine.counts()).unmodelled
