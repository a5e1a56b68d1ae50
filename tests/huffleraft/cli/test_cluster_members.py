"""The commands `huffleraft cluster members`, `join` and `remove`."""

import json
import logging
import os
import pty
import random
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass

import pytest

from huffleraft import errors
from huffleraft.cli import main
from huffleraft.cli.cluster import members as cluster_members
from huffleraft.cli.common import exits
from huffleraft.node.codec.levels import NEWEST
from tests.huffleraft.client.test_both_clients import server
from tests.huffleraft.node.http.membership import SingleNodeMembers
from tests.huffleraft.node.http.server import Server
from tests.support.ports import free_addresses
from tests.support.processes import TIMEOUT, Running

NEW_ADDRESS = "127.0.0.1:2"


@dataclass
class Shell:
    """Runs the commands against one node."""

    server: Server
    capsys: pytest.CaptureFixture[str]

    @property
    def members(self) -> SingleNodeMembers:
        return self.server.store.membership

    def run(self, *args: str) -> tuple[int, str, str]:
        """Return the exit code, standard output and standard error of a command."""
        with pytest.raises(SystemExit) as exited:
            main(["cluster", *args, "--endpoints", self.server.address])
        out, err = self.capsys.readouterr()
        assert isinstance(exited.value.code, int)
        return exited.value.code, out, err

    def document(self, *args: str) -> object:
        code, out, err = self.run(*args, "-o", "json")
        assert (code, err) == (0, "")
        return json.loads(out)

    def error_line(self, *args: str, code: int) -> str:
        """Check that a command exits with *code* and prints only an error line, and return it."""
        exited, out, err = self.run(*args)
        assert (exited, out) == (code, ""), err
        assert err.startswith("huffleraft: ")
        assert err.count("\n") == 1
        return err


@pytest.fixture
def shell(capsys: pytest.CaptureFixture[str]) -> Iterator[Shell]:
    with server() as opened:
        opened.store.membership.reachable[NEW_ADDRESS] = "n2"
        yield Shell(opened, capsys)


@pytest.mark.long
def test_join_repeats_its_request_until_the_node_is_a_voter(shell: Shell) -> None:
    shell.members.steps = 3
    output = shell.document("join", NEW_ADDRESS)
    voter = {"id": "n2", "address": NEW_ADDRESS, "standing": "voter"}
    assert output == {"members": [voter], "removed": [], "index": 3}
    assert len(shell.server.store.timeouts) == 4


def test_members_are_listed_one_per_line_as_json_lines(shell: Shell) -> None:
    code, out, err = shell.run("members", "-o", "jsonl")
    assert (code, err) == (0, "")
    (member,) = map(json.loads, out.splitlines())
    assert (member["id"], member["standing"], member["leads"]) == ("n1", "voter", True)


def test_the_log_level_changes_while_a_node_runs(
    shell: Shell, caplog: pytest.LogCaptureFixture
) -> None:
    logger = logging.getLogger("huffleraft")
    caplog.set_level(logging.INFO, logger.name)  # which is also restored at the end
    for level in ("error", "debug"):
        assert shell.run("log-level", level) == (0, "", "")
        assert logging.getLevelName(logger.level) == level.upper()


def test_a_node_that_joins_as_a_learner_stays_a_learner(shell: Shell) -> None:
    output = shell.document("join", NEW_ADDRESS, "--learner", "--id", "n2")
    learner = {"id": "n2", "address": NEW_ADDRESS, "standing": "learner"}
    assert output == {"members": [learner], "removed": [], "index": 2}


def test_members_are_listed_as_a_table_and_as_json(shell: Shell) -> None:
    shell.document("join", NEW_ADDRESS, "--learner")
    code, out, err = shell.run("members")
    assert (code, err) == (0, "")
    assert [line.split() for line in out.splitlines()] == [
        ["ID", "ADDRESS", "STANDING", "LEADS"],
        ["n1", "127.0.0.1:1", "voter", "yes"],
        ["n2", NEW_ADDRESS, "learner", "no"],
    ]
    assert shell.document("members") == {
        "cluster_id": "c",
        "leader": "n1",
        "index": 2,
        "joint": False,
        "members": [
            {"id": "n1", "address": "127.0.0.1:1", "standing": "voter"},
            {"id": "n2", "address": NEW_ADDRESS, "standing": "learner"},
        ],
        "level": 1,
    }


def test_upgrade_raises_the_cluster_to_the_newest_version(shell: Shell) -> None:
    assert shell.run("upgrade")[1].split() == ["LEVEL", "INDEX", str(NEWEST), "1"]
    assert shell.document("upgrade") == {"level": NEWEST, "index": 1}
    assert shell.document("members")["level"] == NEWEST


def test_upgrade_warns_if_the_node_runs_an_older_release(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(cluster_members, "NEWEST", NEWEST + 1)
    code, out, err = shell.run("upgrade", "-o", "json")
    assert (code, json.loads(out)["level"]) == (0, NEWEST)
    assert f"the cluster version is {NEWEST}, not {NEWEST + 1}" in err


def test_the_table_shows_the_result_of_a_change(shell: Shell) -> None:
    _, joined, _ = shell.run("join", NEW_ADDRESS)
    assert joined.splitlines()[1].split() == ["n2", NEW_ADDRESS, "voter", "3"]
    _, left, _ = shell.run("remove", "n2")
    assert left.splitlines()[1].split() == ["n2", "-", "removed", "4"]


def test_a_removal_can_be_repeated_and_forced(shell: Shell) -> None:
    shell.document("join", NEW_ADDRESS)
    for _ in range(2):
        output = shell.document("remove", "n2")
        assert output == {"members": [], "removed": ["n2"], "index": 4}
    shell.document("remove", "n1", "--force")
    assert shell.members.forced[-3:] == [False, False, True]


def test_a_learner_is_promoted(shell: Shell) -> None:
    shell.document("join", NEW_ADDRESS, "--learner")
    output = shell.document("promote", "n2")
    voter = {"id": "n2", "address": NEW_ADDRESS, "standing": "voter"}
    assert output == {"members": [voter], "removed": [], "index": 3}


@pytest.mark.long
def test_several_members_are_changed_in_one_command(shell: Shell) -> None:
    shell.members.reachable |= {"127.0.0.1:3": "n3", "127.0.0.1:4": "n4"}
    shell.members.steps = 2
    _, joined, _ = shell.run("join", NEW_ADDRESS, "127.0.0.1:3")
    assert [line.split()[0] for line in joined.splitlines()[1:]] == ["n2", "n3"]
    change = ("change", "--add", "127.0.0.1:4", "--remove", "n2", "--remove", "n3")
    output = shell.document(*change, "--force")
    voter = {"id": "n4", "address": "127.0.0.1:4", "standing": "voter"}
    assert output == {"members": [voter], "removed": ["n2", "n3"], "index": shell.members.index}
    assert shell.members.forced[-1]
    assert list(shell.members.members) == ["n1", "n4"]


def test_a_refusal_is_printed_with_the_clusters_reason(shell: Shell) -> None:
    output = shell.error_line("join", NEW_ADDRESS, "--id", "n3", code=cluster_members.REFUSED)
    assert output.startswith("huffleraft: join 127.0.0.1:2 was refused (member-refused): n2 at")
    output = shell.error_line("remove", "n9", code=cluster_members.REFUSED)
    assert "(no-such-member): n9 is not a member and never was one" in output
    shell.server.store.error = errors.QuorumAtRisk("n1 would be alone; force it if n2 is lost")
    output = shell.error_line("remove", "n1", code=cluster_members.REFUSED)
    assert output.endswith("(quorum-at-risk): n1 would be alone; force it if n2 is lost\n")
    assert len(shell.server.store.timeouts) == 3


@pytest.mark.long
def test_a_join_of_an_unreachable_node_is_retried_until_the_timeout(shell: Shell) -> None:
    output = shell.error_line(
        "join", "127.0.0.1:3", "--timeout", "1", code=cluster_members.NO_EFFECT
    )
    assert "join 127.0.0.1:3 did not finish within 1 s" in output
    assert "no node responds at 127.0.0.1:3: nobody listens; start it" in output


@pytest.mark.long
def test_a_learner_that_does_not_catch_up_in_time_is_reported_as_unfinished(shell: Shell) -> None:
    shell.members.steps = 1_000
    output = shell.error_line(
        "join", NEW_ADDRESS, "--timeout", "2", code=cluster_members.UNFINISHED
    )
    assert "did not finish within 2 s: n2 is still catching up as a learner; it is safe" in output


def test_a_refusal_after_a_learner_was_added_is_still_reported_as_a_refusal(shell: Shell) -> None:
    change = ("change", "--add", NEW_ADDRESS, "--remove", "n9")
    output = shell.error_line(*change, code=cluster_members.REFUSED)
    assert "join 127.0.0.1:2, remove n9 was refused (no-such-member)" in output


def test_a_change_gives_up_before_its_timeout_if_no_node_can_be_reached(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(cluster_members, "_ATTEMPT_SECONDS", 0.1)
    (address,) = free_addresses(1)
    with pytest.raises(SystemExit) as exited:
        main(["cluster", "remove", "n1", "--endpoints", address, "--timeout", "3600"])
    assert exited.value.code == cluster_members.NO_EFFECT
    assert f"start a node at {address}" in capsys.readouterr().err


@pytest.mark.long
def test_a_change_goes_to_another_node_if_the_first_is_frozen(
    shell: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(cluster_members, "_ATTEMPT_SECONDS", 0.5)
    monkeypatch.setattr(random.Random, "uniform", lambda _self, low, _high: low)
    with socket.create_server(("127.0.0.1", 0)) as frozen:
        endpoints = f"127.0.0.1:{frozen.getsockname()[1]},{shell.server.address}"
        with pytest.raises(SystemExit) as exited:
            main(["cluster", "join", NEW_ADDRESS, "--endpoints", endpoints, "--timeout", "20"])
    assert exited.value.code == 0


@pytest.mark.long
def test_an_unknown_outcome_and_a_change_without_effect_have_different_exit_codes(
    shell: Shell,
) -> None:
    shell.server.store.error = errors.OutcomeUnknown("it was not done in time")
    output = shell.error_line("remove", "n1", "--timeout", "1", code=cluster_members.UNFINISHED)
    assert "it may or may not have taken effect" in output
    assert "it is safe to run the command again" in output
    shell.server.store.error = errors.ChangePending(100)
    output = shell.error_line("remove", "n1", "--timeout", "1", code=cluster_members.NO_EFFECT)
    assert "(change-pending); it had no effect" in output


@pytest.mark.long
@pytest.mark.parametrize("args", [("members",), ("join", NEW_ADDRESS), ("remove", "n1")])
def test_an_unreachable_cluster_is_reported_with_advice(
    args: tuple[str, ...], capsys: pytest.CaptureFixture[str]
) -> None:
    (address,) = free_addresses(1)
    with pytest.raises(SystemExit) as exited:
        main(["cluster", *args, "--endpoints", address, "--timeout", "1"])
    out, err = capsys.readouterr()
    assert (exited.value.code, out) == (cluster_members.NO_EFFECT, "")
    assert f"start a node at {address}, or point to running nodes with --endpoints" in err


USAGE = [
    (["join", "127.0.0.1"], 2, "is not an address"),
    (["join", "0.0.0.0:7"], 16, "it is a wildcard"),
    (["join", "127.0.0.1:0"], 16, "port 0 is not valid here"),
    (["join", NEW_ADDRESS, "--id", "n/2"], 2, "is not a node id"),
    (["remove", "n 2"], 2, "is not a node id"),
    (["remove", "n2", "n/3"], 2, "is not a node id"),
    (["promote", "n/3"], 2, "is not a node id"),
    (["promote"], 2, "Missing argument"),
    (
        ["join", NEW_ADDRESS, "127.0.0.1:3", "--id", "n2"],
        2,
        "--id can only be used with a single address",
    ),
    (["change"], 2, "give at least one of"),
    (["change", "--add", "0.0.0.0:7"], 16, "it is a wildcard"),
    (["members", "--timeout", "0"], 2, "'--timeout'"),
    (["join", NEW_ADDRESS, "--timeout", "nan"], 2, "'--timeout'"),
    (["members", "--endpoints", "127.0.0.1:0"], 2, "port 0 is not valid here"),
    (["members", "--endpoints", "a:1,b"], 2, "is not an address"),
]


@pytest.mark.long
@pytest.mark.parametrize("args, code, message", USAGE)
def test_invalid_arguments_are_reported_before_any_request(
    args: list[str], code: int, message: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as exited:
        main(["cluster", *args])
    out, err = capsys.readouterr()
    assert (exited.value.code, out) == (code, "")
    assert message in err


@contextmanager
def endless_join(shell: Shell) -> Iterator[Running]:
    shell.members.steps = 1_000_000
    command = ("cluster", "join", NEW_ADDRESS, "--endpoints", shell.server.address)
    with Running(*command, env={"FORCE_COLOR": "1"}) as running:
        yield running


@pytest.mark.long
def test_a_join_in_a_pipe_prints_nothing_while_it_waits_and_stops_on_sigint(shell: Shell) -> None:
    before = len(shell.server.store.timeouts)
    with endless_join(shell) as running:
        while len(shell.server.store.timeouts) < before + 3:
            assert running.process.poll() is None, running.report()
        running.send(signal.SIGINT)
        assert running.end() == 130, running.report()
    assert (running.out, running.err) == ([], [])


@pytest.mark.long
def test_on_a_terminal_a_join_shows_what_it_waits_for(shell: Shell) -> None:
    shell.members.steps = 1_000_000
    terminal, theirs = pty.openpty()
    command = [sys.executable, "-m", "huffleraft", "cluster", "join", NEW_ADDRESS, "-o", "json"]
    env = {**os.environ, "TERM": "xterm", "HUFFLERAFT_ENDPOINTS": shell.server.address}
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=theirs, env=env) as process:
        os.close(theirs)
        try:
            seen = b""
            while b"n2 is still catching up as a learner" not in seen:
                seen += os.read(terminal, 4096)
            shell.members.steps = 1  # now let it finish
            output, _ = process.communicate(timeout=TIMEOUT)
        finally:
            process.kill()
            os.close(terminal)
    assert json.loads(output)["members"][0]["standing"] == "voter"


def test_the_help_lists_every_exit_code(capsys: pytest.CaptureFixture[str]) -> None:
    for command in ("members", "join", "promote", "remove", "change"):
        with pytest.raises(SystemExit):
            main(["cluster", command, "--help"])
        output = [line.strip() for line in capsys.readouterr().out.splitlines()]
        assert all(f"{code}  {why}" in output for code, why in exits.MEMBER_EXIT_CODES.items())
    codes = (cluster_members.REFUSED, cluster_members.NO_EFFECT, cluster_members.UNFINISHED, 130)
    assert set(codes) <= exits.MEMBER_EXIT_CODES.keys()
