"""examples/fastapi_counter.py runs under uvicorn, and its process exits when its node halts."""

import json
import shutil
import signal
from contextlib import ExitStack, suppress

import pytest

from tests.end_to_end.embeddings.cluster import EXAMPLES
from tests.support.nodes import ask, knows_a_leader, make_layout
from tests.support.processes import Running

pytestmark = pytest.mark.full


class Services(ExitStack):
    """The processes of a cluster of *size* nodes."""

    def __init__(self, folder, size):
        super().__init__()
        pytest.importorskip("fastapi")
        addresses = list(make_layout(2 * size, folder / "ports").addresses.items())
        self.folder, self.members, self.running = folder, dict(addresses[:size]), {}
        self.web = dict(zip(self.members, dict(addresses[size:]).values(), strict=True))

    def start(self, node, *options, create="1"):
        members = ",".join(map("=".join, self.members.items()))
        env = {"NODE": node, "MEMBERS": members, "DATA": str(self.folder / node), "CREATE": create}
        options += ("--app-dir", EXAMPLES.parent, "--port", self.web[node].rpartition(":")[2])
        process = Running("fastapi_counter:app", *options, env=env, module=("-m", "uvicorn"))
        self.running[node] = self.enter_context(process)
        return process

    def wait(self):
        for process in self.running.values():
            process.line("Uvicorn running")
            process.line(knows_a_leader)

    def add(self, node):
        return ask("POST", f"http://{self.web[node]}/add?amount=5")

    def total(self, node):
        """Read the total. A read can time out during an election."""
        responses = (ask("GET", f"http://{self.web[node]}/total") for _ in range(5))
        return next(int(body) for status, body in responses if status == 200)


def test_three_services_survive_a_killed_leader_and_stop_on_sigterm(tmp_path):
    with Services(tmp_path, 3) as services:
        for node in services.members:
            services.start(node)
        services.wait()
        assert [services.add(node)[1] for node in services.members] == [b"5", b"10", b"15"]

        status = json.loads(ask("GET", f"http://{services.members['n1']}/v1/status")[1])
        killed = services.running.pop(leader := status["leader"])
        killed.send(signal.SIGKILL)
        killed.end()
        survivor = min(services.running)
        assert (services.total(survivor), services.add(survivor)) == (15, (200, b"20"))
        services.start(leader, create="")
        services.wait()
        assert services.total(leader) == 20

        for process in services.running.values():
            process.send(signal.SIGTERM)
            assert process.end() in {0, -signal.SIGTERM}  # uvicorn raises the signal again
            process.line("Application shutdown complete")
            assert "Traceback" not in process.report()


def test_the_process_exits_when_its_node_halts_and_does_not_start_again_empty(tmp_path):
    with Services(tmp_path, 1) as services:
        process = services.start("n1")
        services.wait()
        assert services.add("n1") == (200, b"5")

        shutil.rmtree(tmp_path / "n1")
        with suppress(OSError):
            assert services.add("n1")[0] != 200
        assert process.end() > 1, process.report()
        process.line("the node has halted")

        again = services.start("n1", create="")
        assert again.end() > 0
        again.line("DataDirEmpty")


def test_a_second_worker_is_refused(tmp_path):
    with Services(tmp_path, 1) as services:
        process = services.start("n1", "--workers", "2")
        try:
            process.line("Application startup failed")
        finally:
            process.send(signal.SIGTERM)
            process.end()
        assert process.report().count("Application startup complete") <= 1
