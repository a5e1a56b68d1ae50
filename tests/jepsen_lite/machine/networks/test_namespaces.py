"""The namespaces carry UDP, need no privileges, and leave nothing behind."""

import asyncio
import os
import socket
import subprocess
import sys
from functools import partial
from pathlib import Path

import pytest

from jepsen_lite.machine.namespaces.obstacles import remedy
from jepsen_lite.machine.proxy.links import CLIENTS, Fate, Link
from tests.jepsen_lite.machine.networks.toys import TIMEOUT, toys_in, until

pytestmark = pytest.mark.anyio


@pytest.fixture
async def toys(tmp_path):
    async with toys_in("namespaces", tmp_path) as toys:
        for node in toys.processes:
            await toys.call(node, "listen_udp", *toys.own(node))
        yield toys


@pytest.mark.long
async def test_a_cut_or_loss_drops_the_datagrams_of_one_direction(toys):
    link = Link("n1", "n2")
    await toys.network.cut([link])
    await toys.call("n1", "send_udp", *toys.public("n2"), "dropped")
    await toys.wait_for_count(link, "packets_dropped")
    await toys.call("n2", "send_udp", *toys.public("n1"), "backwards")
    await toys.wait_for_message("n1", "backwards")
    await toys.wait_for_count(link, "packets_dropped", 2)  # n1's response
    await toys.network.heal({link: Fate.DELIVER})
    await toys.call("n1", "send_udp", *toys.public("n2"), "healed")
    assert await toys.wait_for_message("n2", "healed") == ["healed"]

    await toys.network.lose({link: 1.0})
    await toys.call("n1", "send_udp", *toys.public("n2"), "lost")
    await toys.wait_for_count(link, "packets_dropped", 3)
    await toys.network.lose({link: 0.0})
    await toys.call("n1", "send_udp", *toys.public("n2"), "last")
    assert await toys.wait_for_message("n2", "last") == ["healed", "last"]


@pytest.mark.long
async def test_a_udp_client_uses_the_same_address_as_the_peers(toys):
    loop = asyncio.get_running_loop()
    link = Link(CLIENTS, "n2")
    with socket.socket(type=socket.SOCK_DGRAM) as client:
        client.setblocking(False)
        client.connect(toys.public("n2"))
        await toys.network.cut([link])
        client.send(b"dropped")
        await toys.wait_for_count(link, "packets_dropped")
        await toys.network.heal({link: Fate.DELIVER})
        client.send(b"healed")
        assert await asyncio.wait_for(loop.sock_recv(client, 100), TIMEOUT) == b"n2"
        assert await toys.call("n2", "messages") == ["healed"]
        await toys.network.withdraw("n2")
        client.send(b"down")
        with pytest.raises(ConnectionRefusedError):
            await asyncio.wait_for(loop.sock_recv(client, 100), TIMEOUT)


@pytest.mark.long
async def test_the_namespaces_exit_with_the_harness(toys):
    """When the harness is killed, the kernel closes this pipe."""

    async def has_exited():
        return toys.network._process.returncode is not None

    address = toys.public("n1")
    toys.network._process.stdin.close()
    await until(has_exited)
    assert await toys.call("n2", "dial", *address) == "OSError"  # its network device is gone


AS_ORDINARY_USER = """
import asyncio, os, sys, tempfile
from pathlib import Path
from tests.jepsen_lite.machine.networks.toys import toys_in

async def main():
    with tempfile.TemporaryDirectory() as folder:
        async with toys_in("namespaces", Path(folder)) as toys:
            await asyncio.to_thread(int)  # the harness may have threads
            await toys.call("n1", "dial", *toys.public("n2"))
            print(await toys.call("n1", "greeting"), await toys.call("n1", "user"))

asyncio.run(main())
"""


@pytest.mark.long
@pytest.mark.skipif(os.getuid() != 0, reason="the other tests already run as an ordinary user")
def test_an_ordinary_user_has_namespaces_and_keeps_its_id():
    nobody = ["setpriv", "--reuid=65534", "--regid=65534", "--clear-groups"]
    root = Path(__file__).parents[4]
    check = f"unshare -Urn {sys.executable} -I -S -c '' && test -r {root}/pyproject.toml"
    run = partial(subprocess.run, capture_output=True, text=True, check=False)
    if run([*nobody, "sh", "-c", f"{check} -a -w /dev/net/tun"]).returncode:
        pytest.skip("an ordinary user cannot create namespaces or cannot read this checkout")
    env = {"PATH": os.environ["PATH"]}
    result = run([*nobody, sys.executable, "-c", AS_ORDINARY_USER], cwd=root, env=env)
    assert result.stdout == "n2 65534\n", result.stderr


@pytest.mark.parametrize(
    "path, text, advice",
    [
        (
            "proc/sys/kernel/apparmor_restrict_unprivileged_userns",
            "1\n",
            "sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0",
        ),
        ("proc/sys/kernel/apparmor_restrict_unprivileged_userns", "0\n", "A sandbox"),
        ("proc/sys/user/max_user_namespaces", "0\n", "User namespaces are turned off"),
        (".dockerenv", "", "Run outside the container"),
    ],
)
def test_an_obstacle_comes_with_its_remedy(tmp_path, path, text, advice):
    (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
    (tmp_path / path).write_text(text)
    if advice != "A sandbox":
        assert all(step in remedy(tmp_path) for step in (advice, "modprobe fuse", "modprobe tun"))
    (tmp_path / "dev/net").mkdir(parents=True)
    for device in ("dev/fuse", "dev/net/tun"):
        (tmp_path / device).touch()
    assert advice in remedy(tmp_path)
