"""Stage 7 runs only if a server opts in, counts what it reached, and explains its failures."""

import re
from itertools import combinations, product
from random import Random

import pytest
from click.testing import CliRunner

from huffleraft.cli.lab import app
from huffleraft.lab import check_stage, solution_with_clients
from huffleraft.lab.files import TEMPLATE, load_server
from huffleraft.lab.host import RecordingHost
from huffleraft.lab.interface import RequestVote, RequestVoteResponse
from huffleraft.lab.links import Packet
from huffleraft.lab.rules import Rule, Stage
from huffleraft.lab.solution_with_membership import Server
from huffleraft.lab.stages import why_no_membership
from huffleraft.lab.stalled_election import describe_election
from huffleraft.lab.voters import Configuration, Voters
from huffleraft.lab.world import World
from tests.lab.edits import mistaken, server_from, with_clients
from tests.lab.mistakes import MISTAKES


@pytest.fixture
def unshrunk(monkeypatch):
    monkeypatch.setattr("huffleraft.lab.shrink.SHRINK_STEPS", 0)


def test_a_quorum_is_a_majority_of_each_half():
    subsets = [one for size in range(5) for one in combinations((1, 2, 3, 4), size)]
    for new, old, nodes in product(subsets, repeat=3):
        wins = [2 * len({*half} & {*nodes}) > len(half) for half in (new, old or new)]
        assert Configuration(new, old).is_quorum(nodes) == all(wins)


def test_a_retired_server_may_stay_but_never_returns():
    voters = Voters(range(1, 6), (1, 2))
    voters.retired = {2, 3}
    assert voters.permitted(1, (4, 3, 2)) == (2, 4)
    assert voters.permitted(1, (3,)) == (1, 2)


@pytest.mark.parametrize("voters, old", [([4], []), ([1], ["2"]), ([(1, 2)], [])])
def test_a_voter_must_be_a_server(voters, old):
    with pytest.raises(ValueError, match="must be a server's number"):
        RecordingHost(1, 3, Random(0)).use_voters(voters, old)


@pytest.mark.parametrize("language", ["python", "go", "rust", "javascript"])
def test_a_skeleton_has_not_opted_in(language):
    assert "does not set membership" in why_no_membership(load_server(TEMPLATE / language))


@pytest.mark.long
def test_a_server_that_has_not_opted_in_has_no_gap_and_no_pass(tmp_path, monkeypatch):
    monkeypatch.setattr("huffleraft.cli.lab.signal.getsignal", lambda _: None)  # Set no handlers.
    monkeypatch.setattr("huffleraft.lab.reached.NEEDS", {})
    (tmp_path / "raft.py").write_text(with_clients() + "    membership = on_change = on_read\n")
    done = CliRunner().invoke(app, ["run", str(tmp_path), "--runs=1", "--fail-on-gaps"])
    assert (done.exit_code, done.stdout.count(": passed\n")) == (0, 6)
    assert "stage 7, membership: skipped" in done.stdout
    assert CliRunner().invoke(app, ["run", str(tmp_path), "--stage=7"]).exit_code == 2
    with pytest.raises(ValueError, match="does not set membership"):
        check_stage(solution_with_clients.Server, 7)


def test_the_solution_passes_the_first_runs():
    assert check_stage(Server, 7, range(1, 4)) is None


@pytest.mark.long
@pytest.mark.parametrize("reports", [False, True])
def test_a_server_that_only_pretends_to_change_fails(reports, unshrunk, monkeypatch):
    class Pretender(Server):
        def on_change(self, voters):
            if reports:
                self.host.use_voters(voters)
            return True

    monkeypatch.setattr("huffleraft.lab.clock.STABLE_MS", 0)
    assert check_stage(Pretender, 7, [0])


@pytest.mark.long
def test_a_server_that_refuses_the_hard_changes_leaves_gaps():
    class Cautious(Server):
        def on_change(self, voters):
            return self.host.id in voters and len(voters) > 1 and super().on_change(voters)

    said = check_stage(Cautious, 7, range(8), fail_on_gaps=True)
    assert "shrank to one voter: 0," in said
    assert "was removed, and another took over: 0," in said


@pytest.mark.long
def test_a_failure_is_shrunk_and_shows_each_servers_voters(tmp_path):
    server = server_from(mistaken(MISTAKES["removed-leader-counts-its-own-copy"]), tmp_path)
    explanation = check_stage(server, 7)
    assert Rule.MAJORITY_OF_COPIES.statement in explanation
    assert len(re.findall(r" \d+\. n\d", explanation)) <= 10
    assert "voters: n1 {1}+{1 2}  n2,n3,n4,n5,n6 {1}" in explanation, explanation


def test_a_stalled_election_lists_the_votes_for_the_most_up_to_date_candidate():
    sent = [
        (1, 2, RequestVote(9, 1, 7, 1)),
        *((2, to, RequestVote(8, 2, 3, 2)) for to in (1, 3, 4, 6)),
        *((voter, 2, RequestVoteResponse(8, False)) for voter in (1, 3, 6)),
        (1, 2, RequestVoteResponse(8, True)),
    ]
    referee = World(Server, Stage.MEMBERSHIP, 6, 0, initial_voters=5).referee
    assert describe_election([Packet(*one, (0, 0)) for one in sent], referee) == (
        " The best candidate was n2, with the voters {1 2 3 4 5} and a log that ends at 3:2. It was"
        " always refused by n3. It got no response from n4. It did not ask n5."
        " It got votes from n1."
    )


@pytest.mark.long
def test_a_stall_names_the_server_that_refuses_and_never_campaigns(tmp_path, unshrunk):
    server = server_from(mistaken(MISTAKES["removed-server-never-campaigns"]), tmp_path)
    explanation = check_stage(server, 7, range(19, 200, 4))
    assert re.search(r"refused by (n\d)\. Despite a more up-to-date log, \1 did not", explanation)
    assert "labs#cases-that-are-easy-to-miss" in explanation
