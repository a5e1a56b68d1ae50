"""No two tests get the same port, and none gets a port that is in use."""

import socket
import subprocess
import sys

from tests.support import ports
from tests.support.ports import HOST, reserve_ports


def test_each_port_is_handed_out_once_and_in_a_run():
    runs = [reserve_ports(count) for count in (1, 30, 30, 3)]

    assert all(run == list(range(run[0], run[-1] + 1)) for run in runs)
    assert len(set().union(*runs)) == 64


def test_another_process_gets_none_of_our_ports():
    program = f"import runpy; print(*runpy.run_path({ports.__file__!r})['reserve_ports'](49))"
    ours = reserve_ports(49)

    theirs = subprocess.check_output([sys.executable, "-IS", "-c", program]).split()

    assert len({*ours, *map(int, theirs)}) == 98


def test_a_port_that_another_program_uses_is_left_out(monkeypatch):
    taken, free = reserve_ports(2)
    monkeypatch.setattr(ports, "_unused", [taken, free])
    with socket.create_server((HOST, taken)):
        assert reserve_ports(1) == [free]
