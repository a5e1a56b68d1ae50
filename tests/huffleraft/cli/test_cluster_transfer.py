"""The command `huffleraft cluster transfer`."""

from __future__ import annotations

import pytest

from huffleraft import errors
from huffleraft.cli import main
from huffleraft.cli.cluster import members as cluster_members
from huffleraft.cli.common import exits
from huffleraft.node.wire import Member
from tests.huffleraft.cli.test_cluster_members import NEW_ADDRESS, Shell, shell

__all__ = ["shell"]  # a fixture


@pytest.fixture
def pair(shell: Shell) -> Shell:
    """A shell for n1, the leader of a cluster of n1 and n2."""
    shell.members.members["n2"] = Member("n2", NEW_ADDRESS, "voter")
    return shell


def test_the_new_leader_is_printed_as_json_and_as_a_table(pair: Shell) -> None:
    assert pair.document("transfer", "n2") == {"leader": "n2", "term": 3}
    code, out, err = pair.run("transfer")
    assert (code, err) == (0, "")
    assert [line.split() for line in out.splitlines()] == [["LEADER", "TERM"], ["n1", "3"]]


def test_a_refusal_is_printed_with_the_clusters_reason(pair: Shell) -> None:
    output = pair.error_line("transfer", "n9", code=cluster_members.REFUSED)

    assert output.startswith(
        "huffleraft: transfer n9 was refused (transfer-refused): n9 is no voter"
    )


@pytest.mark.long
def test_an_unknown_outcome_and_a_transfer_without_effect_have_different_exit_codes(
    pair: Shell,
) -> None:
    pair.server.store.error = errors.TransferPending(60_000)  # too long to retry
    output = pair.error_line("transfer", "--timeout", "1", code=cluster_members.NO_EFFECT)
    assert "(transfer-pending); it had no effect" in output

    pair.server.store.error = errors.TransferUndecided("n2 was told to lead")
    output = pair.error_line("transfer", "--timeout", "1", code=cluster_members.UNFINISHED)
    assert "(transfer-undecided); it may or may not have taken effect" in output
    assert output.endswith("is the leader with `huffleraft cluster status` before you retry\n")


def test_an_invalid_node_id_is_reported_before_any_request(
    capsys: pytest.CaptureFixture[str],
) -> None:
    with pytest.raises(SystemExit) as exited:
        main(["cluster", "transfer", "n/2"])
    assert exited.value.code == 2
    assert "is not a node id" in capsys.readouterr().err


def test_the_help_lists_every_exit_code(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        main(["cluster", "transfer", "--help"])
    output = [line.strip() for line in capsys.readouterr().out.splitlines()]
    assert all(f"{code}  {why}" in output for code, why in exits.MEMBER_EXIT_CODES.items())
