"""The protocol on Python values, and the checks that the proof is not vacuous."""

import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest

from spec.proof import protocol, theorems
from spec.proof.concrete import RefusedError, copy_state, initial_state
from spec.proof.counterexamples import COUNTEREXAMPLES
from spec.proof.logic import Entry
from spec.proof.runs import Run, false_axioms, run_with_every_action, unrefuted

ROOT = Path(__file__).parents[3]


def test_one_safe_run_takes_every_action():
    run = run_with_every_action()
    assert set(run.actions) == set(protocol.ACTIONS)
    assert run.violated() == []


def test_every_public_function_of_the_protocol_is_an_action():
    functions = {
        value
        for name, value in vars(protocol).items()
        if getattr(value, "__module__", None) == protocol.__name__ and not name.startswith("_")
    }
    assert functions == set(protocol.ACTIONS)


@pytest.mark.long
@pytest.mark.parametrize("rule", COUNTEREXAMPLES)
def test_a_theorem_is_violated_without_the_rule(rule):
    example = COUNTEREXAMPLES[rule]
    assert example.problem() is None
    with pytest.raises(RefusedError) as refused:
        example.script(Run(example.voters))
    assert refused.value.rule == rule


def test_a_wrong_counterexample_is_reported():
    example = COUNTEREXAMPLES["vote once per term"]
    other_rule = replace(example, rule="win with a quorum")
    other_theorem = replace(example, theorem=theorems.reads_are_fresh)
    assert other_rule.problem() == "the run also breaks 'vote once per term'"
    assert other_theorem.problem() == "the run does not violate reads_are_fresh"


def test_no_theorem_follows_from_the_axioms_alone():
    assert unrefuted(theorems.THEOREMS, COUNTEREXAMPLES.values()) == []


def test_a_theorem_that_follows_from_the_axioms_is_found(monkeypatch):
    def leader_logs_match(s, one: Entry, other: Entry):
        appended = s.was_appended(one) and s.was_appended(other)
        return not appended or (one.index, one.term) != (other.index, other.term) or one is other

    monkeypatch.setattr("spec.proof.runs.THEOREMS", [leader_logs_match])
    examples = [replace(one, theorem=leader_logs_match) for one in COUNTEREXAMPLES.values()]
    assert unrefuted([leader_logs_match], examples) == [leader_logs_match]


def test_log_matching_is_false_when_two_leaders_of_a_term_append():
    run = Run(without="vote once per term")
    run.elect("a", 2, "b")
    run.append("a")
    run.elect("c", 2, "b")
    assert theorems.log_matching not in run.violated()
    run.append("c")
    assert theorems.log_matching in run.violated()


@pytest.mark.parametrize("log", ["memory", "disk"])
def test_log_matching_is_false_when_an_equal_entry_follows_different_entries(log):
    run = Run()
    for server, term in (("a", 2), ("b", 3)):
        run.entries.append(last := run.root.child(term).child(4, "the same command"))
        run.s.issued[server] = 1
        run.s.written_log[server, 1 if log == "memory" else 0] = last
    assert run.violated().count(theorems.log_matching) == 1


def test_a_false_axiom_is_found():
    def logs_never_diverge(s, one: Entry, other: Entry):
        return one.contains(other) or other.contains(one)

    assert false_axioms([logs_never_diverge]) == [logs_never_diverge]


def test_a_refused_action_changes_nothing():
    s = initial_state("abc")
    protocol.campaign(s, "a")
    before = copy_state(s)
    with pytest.raises(RefusedError, match="send only a durable vote"):
        protocol.send_vote(s, "a", 1)
    assert vars(s) == vars(before)
    protocol.persist(s, "a", 1)
    assert (before.durable["a"], s.durable["a"]) == (0, 1)


def test_a_crash_keeps_the_durable_writes_and_loses_the_others():
    s = initial_state("abc")
    for term in (2, 3, 4):
        protocol.update_term(s, "a", term)
    protocol.persist(s, "a", 2)
    protocol.restart(s, "a", s.logic.root)
    assert s.term("a") == 3
    with pytest.raises(RefusedError, match="the write is in flight"):
        protocol.persist(s, "a", 3)


def test_branches_share_only_their_prefix():
    root = initial_state("abc").logic.root
    shared = root.child(2)
    left, right = shared.child(2).child(2), shared.child(3, voters="ab").child(3)
    assert root.child(2) is shared
    assert [log.at(2) for log in (left, right)] == [shared, shared]
    assert not left.contains(right.parent)
    assert not shared.contains(left)
    assert (left.configuration, right.configuration) == (root, right.parent)
    with pytest.raises(IndexError, match="no index 3"):
        shared.at(3)


@pytest.mark.long
def test_without_the_solver_the_command_names_its_package():
    # -S hides all installed packages.
    command = [sys.executable, "-S", "-m", "spec.proof"]
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert result.returncode == 2
    assert result.stderr.endswith(" z3-solver\n")


def test_the_page_counts_the_actions_and_the_rules():
    page = (ROOT / "docs" / "verification" / "proof.md").read_text("utf-8")
    assert f"{len(protocol.ACTIONS)} actions and {len(COUNTEREXAMPLES)} rules" in page
