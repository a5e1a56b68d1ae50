"""The solver accepts the proof, and rejects it when something that it needs is missing."""

import re
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from huffleraft.core import Timer
from huffleraft.driver import Timing
from spec.proof import protocol, theorems
from spec.proof.__main__ import main
from spec.proof.counterexamples import COUNTEREXAMPLES
from spec.proof.logic import Entry

z3 = pytest.importorskip("z3")

from spec.proof import clocks, lemmas, outline, prover  # noqa: E402
from spec.proof.formulas import Formula  # noqa: E402

pytestmark = pytest.mark.full

ENOUGH = prover.LIMIT // 5


def lemma_step(statement):
    return next(step for step in prover.lemma_steps() if step.name == statement.__name__)


def test_the_proof_fails_without_any_one_rule():
    def is_proved(rule, actions):
        steps = prover.action_steps(actions, without=rule)
        return all(step.check(limit=ENOUGH) is not None for step in steps)

    assert [rule for rule, actions in prover.rules().items() if is_proved(rule, actions)] == []


def test_the_command_names_the_step_that_needs_a_rule(capsys):
    assert main(["--without", "commit only an entry of this term"]) == 1
    output = capsys.readouterr()
    assert "Not proved: commit keeps leader_completeness" in output.err
    assert "Proved for" not in output.out


def test_every_rule_has_a_counterexample():
    assert set(prover.rules()) == set(COUNTEREXAMPLES)


def test_the_page_explains_each_condition_that_is_not_a_rule():
    page = (Path(__file__).parents[3] / "docs" / "verification" / "proof.md").read_text("utf-8")
    assert set(re.findall(r"^\| (the [a-z ]+) \| `", page, re.MULTILINE)) == prover.givens()


def test_nothing_is_called_proved_while_a_theorem_has_no_counterexample(monkeypatch, capsys):
    monkeypatch.setattr(prover, "steps", lambda _: [])
    for rule, example in list(COUNTEREXAMPLES.items()):
        if example.theorem is theorems.log_matching:
            monkeypatch.delitem(COUNTEREXAMPLES, rule)
    assert main([]) == 1
    output = capsys.readouterr()
    assert "No counterexample violates log_matching" in output.err
    assert "Proved for" not in output.out


def test_a_proof_that_does_not_need_a_rule_is_refused(monkeypatch, capsys):
    monkeypatch.setattr(prover, "steps", lambda _: [])
    assert main(["--without", "vote once per term"]) == 1
    assert "The proof is unsound" in capsys.readouterr().err


def test_a_step_fails_at_the_limit():
    step = lemma_step(lemmas.quorums_overlap)
    work = step.check()
    assert work == step.check()
    assert step.check(limit=work // 2) is None


def test_the_drivers_lease_allows_for_drift_and_a_longer_one_does_not():
    def ours(timeout, drift):
        timing = SimpleNamespace(election_min=timeout, clock_drift=drift)
        return Timing.duration(timing, Timer.LEASE, min)

    def longer(timeout, drift):
        return ours(timeout, drift) + 0.001

    assert prover.Step(*clocks.drift_step(ours)).check() is not None
    assert prover.Step(*clocks.drift_step(longer)).check() is None


def test_the_facts_of_an_action_are_not_contradictory():
    actions = protocol.restart, protocol.use_lease, protocol.confirm_by_lease
    for step in prover.action_steps(actions):
        assert replace(step, goal=Formula(z3.BoolVal(False))).check(limit=20_000) is None, step.name


def test_a_false_lemma_is_not_proved(monkeypatch):
    def logs_never_diverge(s, one: Entry, other: Entry):
        return one.contains(other) | other.contains(one)

    monkeypatch.setattr(prover, "LEMMAS", {logs_never_diverge: outline.Lemma()})
    assert lemma_step(logs_never_diverge).check() is None


def test_a_lemma_cannot_use_itself(monkeypatch):
    circular = {theorems.log_matching: outline.Lemma((theorems.log_matching,))}
    monkeypatch.setattr(prover, "LEMMAS", circular)
    with pytest.raises(ValueError, match="log_matching is used before it is proved"):
        list(prover.lemma_steps())


def test_a_theorem_cannot_be_left_out(monkeypatch):
    monkeypatch.delitem(outline.LEMMAS, theorems.state_machine_safety)
    with pytest.raises(ValueError, match="does not prove state_machine_safety"):
        next(prover.steps())


@pytest.mark.parametrize(
    "arguments, message",
    [
        (["--without", "vote once"], "did you mean 'vote once per term'"),
        (["--without", "x"], "--rules lists them"),
        (["--seed", "-1"], "--seed must be from 0"),
    ],
)
def test_bad_arguments_are_explained(arguments, message, capsys):
    with pytest.raises(SystemExit, match="2"):
        main(arguments)
    assert message in capsys.readouterr().err
