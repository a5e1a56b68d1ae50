"""Runs the commands of docs/operate/deploy.md on five machines.

Each machine is an address in one network namespace. Host names resolve to these addresses, and
`scp` copies into the folder of the machine that is named.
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

ADDRESSES = """
for number in 1 2 3 4 5; do ip address add 10.77.0.$number/32 dev lo; done
"""

MAIN = "from huffleraft.cli import main; main()"

SCP = """#!/bin/sh
set -e
for last; do :; done
to="$MACHINES/${last%%.*}"
while [ $# -gt 1 ]; do cp "$1" "$to/"; shift; done
"""


@pytest.mark.deep
@pytest.mark.timeout(400)
def test_a_cluster_of_machines_is_made_and_kept_as_the_page_says(tmp_path: Path) -> None:
    hosts = {f"{name}.example.org": f"10.77.0.{number}" for number, name in enumerate(MACHINES, 1)}
    itself = ("-m", "tests.end_to_end.test_production", str(tmp_path))
    run_in_namespaces(*itself, setup=ADDRESSES, hosts=hosts, within=380)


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
                    program = f"import os; os.chdir({str(folder / name)!r})\n{MAIN}"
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
