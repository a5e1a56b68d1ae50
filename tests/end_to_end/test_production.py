"""Runs the commands of docs/operate/deploy.md on five machines.

Each machine is a network namespace. Host names resolve to the machines' addresses, except that a
machine maps its own name to 127.0.1.1, as Debian and Ubuntu often do. `scp` copies into the folder
of the machine that is named.
"""

from __future__ import annotations

import os
import re
import shlex
import signal
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from tests.support.namespaces import ROOT, run_in_namespaces
from tests.support.nodes import knows_a_leader, stop
from tests.support.processes import Running

MACHINES = ("n1", "n2", "n3", "n4", "n5")

NETWORK = """
ip link add switch type bridge
ip address add 10.77.0.100/24 dev switch
ip link set switch up
for number in 1 2 3 4 5; do
    ip netns add n$number
    ip link add to-n$number type veth peer name eth0 netns n$number
    ip link set to-n$number master switch up
    nsenter --net=/run/netns/n$number sh -ec "
        ip address add 10.77.0.$number/24 dev eth0; ip link set eth0 up; ip link set lo up"
    sed "s/^10.77.0.$number /127.0.1.1 /" /etc/hosts > /run/hosts-n$number
done
"""

MAIN = "from huffleraft.cli import main; main()"

SCP = """#!/bin/sh
set -e
for last; do :; done
to="$MACHINES/${last%%.*}"
while [ $# -gt 1 ]; do cp "$1" "$to/"; shift; done
"""


@pytest.mark.full
@pytest.mark.timeout(400)
def test_a_cluster_of_machines_is_made_and_kept_as_the_page_says(tmp_path: Path) -> None:
    hosts = {f"{name}.example.org": f"10.77.0.{number}" for number, name in enumerate(MACHINES, 1)}
    itself = ("-m", "tests.end_to_end.test_production", str(tmp_path))
    run_in_namespaces(*itself, setup=NETWORK, hosts=hosts, within=380)


def follow(page: str, folder: Path) -> None:
    """Type each block of *page* where it says, in the machines' folders below *folder*."""
    for name in ("admin", "bin", *MACHINES):
        (folder / name).mkdir()
    scp = folder / "bin" / "scp"
    scp.write_text(SCP)
    scp.chmod(0o755)
    environment = {
        "HUFFLERAFT_ELECTION_MS": "400-800",
        "HUFFLERAFT_HEARTBEAT_MS": "60",
        "MACHINES": str(folder),
        "PATH": f"{folder}/bin:{Path(sys.executable).parent}:{os.environ['PATH']}",
    }
    remembered: dict[str, str] = {}  # in the terminal of the own computer
    nodes: dict[str, Running] = {}
    with ExitStack() as terminals:
        for where, text in re.findall(
            r"^```sh ([^\n]+)\n(.*?)^```", page, re.DOTALL | re.MULTILINE
        ):
            started = []
            for name in where.removesuffix(" again").split():
                typed = {**environment, "ID": name, **(remembered if name == "admin" else {})}
                commands, _, serve = text.partition("huffleraft serve ")
                told = terminal(commands, folder / name, typed)
                for printed in re.findall(r"# -> (.*)", commands):
                    assert printed in told, f"{text}\n{told}"
                if name == "admin":
                    remembered |= exported(commands)
                if serve:
                    if name in nodes:
                        stop(nodes[name], signal.SIGTERM)
                    program = huffleraft_on(name, folder / name)
                    nodes[name] = terminals.enter_context(
                        Running("serve", *serve.split(), env=environment, module=("-c", program))
                    )
                    started.append(nodes[name])
                    if where.endswith(" again"):
                        nodes[name].line(knows_a_leader)
            for node in started:
                node.line(knows_a_leader)
            if "cluster remove n3" in text:
                nodes.pop("n3").end()


def huffleraft_on(machine: str, folder: Path) -> str:
    """Return a Python program that becomes the `huffleraft` command, in *folder* on *machine*."""
    with_own_hosts = f'mount --bind /run/hosts-{machine} /etc/hosts; exec "$@"'
    command = ["nsenter", f"--net=/run/netns/{machine}", "unshare", "--mount"]
    command += ["sh", "-ec", with_own_hosts, "sh", sys.executable, "-c", MAIN]
    return (
        f"import os, sys; os.chdir({str(folder)!r})\n"
        f"os.execvp('nsenter', {command!r} + sys.argv[1:])"
    )


def terminal(commands: str, folder: Path, environment: dict[str, str]) -> str:
    """What *commands* print, typed in *folder*."""
    run = subprocess.run(
        ["sh", "-ec", commands],
        cwd=folder,
        env={**os.environ, **environment},
        capture_output=True,
        text=True,
        check=False,
    )
    assert run.returncode == 0, f"{commands}\n{run.stdout}\n{run.stderr}"
    return run.stdout


def exported(commands: str) -> dict[str, str]:
    """What *commands* leave in the environment of their terminal."""
    lines = re.findall(r"^export (.*)", commands, re.MULTILINE)
    return dict(word.split("=", 1) for line in lines for word in shlex.split(line))


if __name__ == "__main__":
    follow((ROOT / "docs" / "operate" / "deploy.md").read_text("utf-8"), Path(sys.argv[1]))
