"""Nodes join and leave a running cluster, with real processes and real commands."""

import json
import signal
import subprocess
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from tests.support.nodes import FAST, ask, knows_a_leader, make_layout, stop, three_with_one_leader
from tests.support.ports import free_addresses
from tests.support.processes import Running, run_for_text

ANY_PORT = ("--listen", "127.0.0.1:0")


def cluster(*args: str) -> subprocess.CompletedProcess[str]:
    return run_for_text("cluster", *args)


def roles(endpoint: str) -> dict[str, str]:
    """Return the role of each member, as the node at *endpoint* knows it."""
    run = cluster("members", "--endpoints", endpoint, "-o", "json")
    assert run.returncode == 0, run.stderr
    return {one["id"]: one["standing"] for one in json.loads(run.stdout)["members"]}


def run_join(endpoint: str, address: str, *options: str) -> dict[str, object]:
    """Run `cluster join` for the node at *address*, and return the member that it prints."""
    run = cluster("join", address, "--endpoints", endpoint, "-o", "json", *options)
    assert (run.returncode, run.stderr) == (0, ""), run.stderr
    members: list[dict[str, object]] = json.loads(run.stdout)["members"]
    (member,) = members
    return member


def run_remove(endpoint: str, node: str, *options: str) -> subprocess.CompletedProcess[str]:
    return cluster("remove", node, "--endpoints", endpoint, *options)


@contextmanager
def joining_node(data_dir: Path, seeds: str, *options: str) -> Iterator[Running]:
    """Run a node that joins through *seeds*, and yield it once it listens."""
    where = ("serve", "--data-dir", data_dir, "--join", seeds)
    with Running(*where, *ANY_PORT, *FAST, *options) as running:
        running.ready()
        yield running


@contextmanager
def single_node(directory: Path) -> Iterator[tuple[Running, str]]:
    """Run a cluster of one node, at an address that other nodes can reach."""
    layout = make_layout(1, directory)
    ((node, address),) = layout.addresses.items()
    command = ("serve", "--id", node, "--listen", address, "--data-dir", directory / node)
    with Running(*command, "--bootstrap", layout.bootstrap, "--create", *FAST) as running:
        running.line(knows_a_leader)
        yield running, address


@pytest.mark.long
def test_a_node_that_joins_three_others_becomes_a_voter_and_has_the_earlier_writes(
    tmp_path: Path,
) -> None:
    with three_with_one_leader(tmp_path) as nodes:
        where = {node: running.ready()["advertise"] for node, running in nodes.items()}
        for number in range(20):
            url = f"http://{where['n1']}/v1/kv/{number}?leader=forward"
            assert ask("PUT", url, str(number).encode())[0] == 200
        seeds = ",".join(where.values())
        with joining_node(tmp_path / "n4", seeds, "--id", "n4") as running:
            ready = running.ready()
            assert ready["id"] == "n4"
            assert ready["advertise"] == ready["listen"]
            assert not ready["advertise"].endswith(":0")
            last = run_join(where["n2"], ready["advertise"], "--id", "n4")
            assert (last["id"], last["standing"]) == ("n4", "voter")
            assert last["address"] == ready["advertise"]
            everyone = dict.fromkeys(("n1", "n2", "n3", "n4"), "voter")
            assert roles(where["n3"]) == everyone
            for number in range(20):
                url = f"http://{ready['listen']}/v1/kv/{number}?leader=forward"
                assert ask("GET", url) == (200, str(number).encode())
            run = cluster("status", "--endpoints", ready["listen"], "-o", "json")
            document = json.loads(run.stdout)
            assert (run.returncode, document["serves"]) == (0, True)
            assert {row["id"]: row["standing"] for row in document["members"]} == everyone
            stop(running)


@pytest.mark.long
def test_a_node_started_with_join_becomes_a_voter_automatically(tmp_path: Path) -> None:
    with single_node(tmp_path) as (_, address), joining_node(tmp_path / "x", address) as running:
        ready = running.ready()
        running.line(knows_a_leader)
        assert run_join(address, ready["advertise"])["standing"] == "voter"
        assert roles(address) == {"n1": "voter", ready["id"]: "voter"}


@pytest.mark.long
def test_a_learner_stays_a_learner_across_a_restart(tmp_path: Path) -> None:
    with single_node(tmp_path) as (_, address):
        for boot in ("1", "2"):
            with joining_node(tmp_path / "n2", address, "--id", "n2", "--learner") as running:
                ready = running.ready()
                assert ready["boot"] == boot
                last = run_join(address, ready["advertise"], "--learner")
                assert (last["standing"], last["address"]) == ("learner", ready["advertise"])
                assert roles(address) == {"n1": "voter", "n2": "learner"}
                stop(running)


@pytest.mark.long
def test_a_learner_is_promoted_and_a_voter_replaced_by_their_commands(tmp_path: Path) -> None:
    with single_node(tmp_path) as (_, address), ExitStack() as others:
        at: dict[str, str] = {}
        for node in ("n2", "n3"):
            learner = ("--id", node, "--learner")
            running = others.enter_context(joining_node(tmp_path / node, address, *learner))
            at[node] = running.ready()["advertise"]
            run_join(address, at[node], "--learner")
        run = cluster("promote", "n2", "n3", "--endpoints", at["n2"], "-o", "json")
        assert run.returncode == 0, run.stderr
        assert [one["standing"] for one in json.loads(run.stdout)["members"]] == ["voter"] * 2
        assert roles(address) == dict.fromkeys(("n1", "n2", "n3"), "voter")

        replacing = others.enter_context(joining_node(tmp_path / "n4", address, "--id", "n4"))
        new = replacing.ready()["advertise"]
        swap = ("--add", new, "--remove", "n3", "--endpoints", f"{address},{at['n2']}")
        run = cluster("change", *swap, "-o", "json")
        assert run.returncode == 0, run.stderr
        result = json.loads(run.stdout)
        assert result["members"] == [{"id": "n4", "address": new, "standing": "voter"}]
        assert result["removed"] == ["n3"]
        assert roles(new) == dict.fromkeys(("n1", "n2", "n4"), "voter")


@pytest.mark.long
def test_the_join_options_can_come_from_the_environment(tmp_path: Path) -> None:
    with single_node(tmp_path) as (_, address):
        env = {"HUFFLERAFT_JOIN": address, "HUFFLERAFT_LEARNER": "true"}
        command = ("serve", "--data-dir", tmp_path / "n2", "--id", "n2", *ANY_PORT, *FAST)
        with Running(*command, env=env) as running:
            ready = running.ready()
            assert run_join(address, ready["advertise"], "--learner")["id"] == "n2"
            assert roles(address)["n2"] == "learner"


@pytest.mark.long
def test_a_removed_node_exits_with_the_reason_and_cannot_come_back(tmp_path: Path) -> None:
    with three_with_one_leader(tmp_path) as nodes:
        where = {node: running.ready()["advertise"] for node, running in nodes.items()}
        for _ in range(2):  # a repeat succeeds too
            run = run_remove(where["n1"], "n3", "-o", "json")
            assert run.returncode == 0, run.stderr
            assert json.loads(run.stdout)["removed"] == ["n3"]
        assert roles(where["n2"]) == {"n1": "voter", "n2": "voter"}
        assert nodes["n3"].end() == 19, nodes["n3"].report()
        assert "n3 was removed from its cluster" in nodes["n3"].error_line()

        members = ",".join(f"{node}={address}" for node, address in where.items())
        again = ("serve", "--id", "n3", "--listen", where["n3"], "--data-dir", tmp_path / "n3")
        with Running(*again, "--bootstrap", members, *FAST) as running:
            assert running.end() == 19, running.report()
        # It cannot return under its old id with an empty directory either.
        join = ("--id", "n3", "--join", where["n1"], *ANY_PORT, *FAST)
        with Running("serve", "--data-dir", tmp_path / "new", *join) as running:
            assert running.end() == 19, running.report()
            assert "n3 was removed from its cluster" in running.error_line()


@pytest.mark.long
def test_a_removal_that_would_leave_no_quorum_is_refused_unless_forced(tmp_path: Path) -> None:
    with three_with_one_leader(tmp_path) as nodes:
        where = {node: running.ready()["advertise"] for node, running in nodes.items()}
        leader = json.loads(ask("GET", f"http://{where['n1']}/v1/status")[1])["leader"]
        down, up = (node for node in nodes if node != leader)
        nodes[down].send(signal.SIGKILL)
        nodes[down].end()

        run = run_remove(where[leader], up)
        assert (run.returncode, run.stdout) == (1, "")
        assert "quorum-at-risk" in run.stderr
        assert set(roles(where[leader])) == {"n1", "n2", "n3"}

        run = run_remove(where[leader], down)  # the node that is down can be removed
        assert run.returncode == 0, run.stderr
        assert set(roles(where[leader])) == {leader, up}


@pytest.mark.long
def test_a_change_that_is_already_in_effect_can_be_repeated_after_many_writes(
    tmp_path: Path,
) -> None:
    """The configuration's index is then far below the applied index."""
    with single_node(tmp_path) as (running, address):
        for number in range(3):
            assert ask("PUT", f"http://{address}/v1/kv/{number}", b"1")[0] == 200
        assert run_join(address, address)["standing"] == "voter"
        stop(running)


@pytest.mark.long
def test_an_unknown_member_and_an_unreachable_node_are_reported(tmp_path: Path) -> None:
    with single_node(tmp_path) as (_, address):
        run = run_remove(address, "n9")
        assert (run.returncode, run.stdout) == (1, "")
        assert "n9 is not a member and never was one" in run.stderr

        (nowhere,) = free_addresses(1)
        run = cluster("join", nowhere, "--endpoints", address, "--timeout", "1")
        assert (run.returncode, run.stdout) == (3, "")
        assert f"no node responds at {nowhere}" in run.stderr
        assert roles(address) == {"n1": "voter"}


class OldNode(BaseHTTPRequestHandler):
    """A node of a version that has no membership routes."""

    def do_GET(self) -> None:
        body = b'{"code": "no-such-route", "definite": true, "detail": "there is nothing here"}'
        self.send_response(404)
        self.send_header("Content-Type", "application/problem+json")
        self.send_header("Huffleraft-Node", "n1")
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        """Keep the test's standard error clean."""


@pytest.mark.long
def test_a_node_that_has_no_usable_seed_exits_with_an_error(tmp_path: Path) -> None:
    """A silent seed is retried for half a minute, but one without the route is tried only once."""
    with ThreadingHTTPServer(("127.0.0.1", 0), OldNode) as seed:
        thread = threading.Thread(target=seed.serve_forever)
        thread.start()
        address = f"127.0.0.1:{seed.server_address[1]}"
        try:
            command = ("serve", "--data-dir", tmp_path / "x", "--join", address, *ANY_PORT)
            with Running(*command) as running:
                running.line(f"is asking {address} for the id of the cluster to join")
                assert running.end() == 21, running.report()
                assert f"no member responds at {address}" in running.error_line()
        finally:
            seed.shutdown()
            thread.join()
    assert not (tmp_path / "x").exists()


@pytest.mark.long
@pytest.mark.parametrize("seeds_again", [True, False])
def test_a_restarted_member_reads_its_membership_from_its_directory(
    seeds_again: bool, tmp_path: Path
) -> None:
    """The options of the first start are ignored later, so they may stay on the command line."""
    with single_node(tmp_path) as (_, address):
        with joining_node(tmp_path / "n2", address, "--id", "n2") as running:
            ready = running.ready()
            run_join(address, ready["advertise"])
            stop(running)
        seeds = ("--join", address) if seeds_again else ()
        again = ("serve", "--data-dir", tmp_path / "n2", "--listen", ready["listen"], *FAST)
        with Running(*again, *seeds) as running:
            assert running.ready()["id"] == "n2"
            running.line(knows_a_leader)
            assert roles(ready["listen"]) == {"n1": "voter", "n2": "voter"}
            stop(running)
