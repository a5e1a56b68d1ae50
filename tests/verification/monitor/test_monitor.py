"""The protocol monitor accepts the real Raft core, and rejects a core with a planted bug.

It also runs in every test of `tests/verification/properties/test_any_schedule.py`, and in the
simulator's tests.
"""

from collections import Counter
from functools import wraps
from itertools import islice

import pytest

from huffleraft.core import election
from huffleraft.playground.patching import patched_code
from huffleraft.scripts.scenario import ScriptError
from spec.proof import protocol
from tests.bugs.known_bugs.catalogue import BUGS
from tests.huffleraft.core.test_scripts import SCRIPTS
from tests.support.planted import first_in_ci
from tests.verification.core_simulator.running import Judge, run
from tests.verification.monitor.scripts import follow_script, writes_logs_directly
from tests.verification.monitor.violation import ProtocolViolation
from tests.verification.monitor.worlds import walk
from tests.verification.search.testing import ROOT, search
from tests.verification.state_explorer.catalogue import WORLDS
from tests.verification.state_explorer.test_worlds import DISTINCT

pytestmark = pytest.mark.timeout(300)

FOLLOWED = [script for script in SCRIPTS if not writes_logs_directly(script.read_text())]


def follow(commands):
    """Run the monitor on a script whose *commands* are separated by semicolons."""
    return follow_script("# A test.\n\n" + commands.replace("; ", "\n"))


def plant(name, monkeypatch):
    for function, code in patched_code(BUGS[name].patches).items():
        monkeypatch.setattr(function, "__code__", code)


@pytest.mark.parametrize("script", FOLLOWED, ids=lambda path: path.stem)
@pytest.mark.long
def test_every_golden_script_conforms_to_the_abstract_protocol(script):
    follow_script(script.read_text())


def test_the_monitor_rejects_a_script_that_sets_logs_by_hand():
    with pytest.raises(ScriptError, match="uses the command 'log'"):
        follow("cluster n1; log n1 1:1 2:2")


def test_the_monitor_exercises_every_action_of_the_abstract_protocol(monkeypatch):
    taken = Counter()
    for action in protocol.ACTIONS:

        @wraps(action)
        def counted(*arguments, action=action):
            action(*arguments)
            taken[action] += 1

        monkeypatch.setattr(protocol, action.__name__, counted)

    reads = "cluster n1 n2 n3 lease; elect n1; read n2; stabilize; read n1 by lease"
    follow(f"{reads}; expire n3 stickiness; transfer n1 n2; stabilize")

    assert set(taken) == set(protocol.ACTIONS)


def test_a_violation_names_the_step_the_action_and_the_rule(monkeypatch):
    monkeypatch.setattr(election, "is_up_to_date", lambda *_: True)

    with pytest.raises(ProtocolViolation) as raised:
        follow("cluster n1 n2 n3; elect n1 n2; drop; campaign n3; elect n3 n2; elect n3 n2")

    step, action = str(raised.value).splitlines()
    assert step.startswith("Step of n2 in term 2: n3 ->  vote? t3")
    assert action == (
        "The action grant_vote(n2, n3) breaks the rule 'vote only for an up-to-date log'."
    )


@pytest.mark.parametrize("survive,term,length", [(0, 1, 1), (1, 2, 2), (2, 2, 3)])
def test_a_single_voter_becomes_the_abstract_leader_only_once_its_vote_is_durable(
    survive, term, length
):
    commands = f"cluster n1; slow n1; campaign n1; propose n1; crash n1 {survive}; restart n1"

    s = follow(commands).state

    assert (s.term("n1"), s.log("n1").index) == (term, length)
    assert s.won["n1", 2] == bool(survive)


def test_a_simulated_run_conforms_to_the_abstract_protocol():
    found = run(1, 0, Judge.MONITOR)

    assert found is None, f"{found.seen}\nto reproduce: {found.command}"


WHOLE = ("figure-8", "promotion")


@pytest.mark.full
@pytest.mark.parametrize("name", WHOLE)
def test_the_monitor_visits_as_many_states_as_the_state_explorer(name):
    *_, counts = walk(name)

    assert counts.states == DISTINCT[name]


@pytest.mark.long
@pytest.mark.parametrize("name", [name for name in WORLDS if name not in WHOLE])
def test_the_first_states_of_an_exhaustive_search_conform_to_the_abstract_protocol(name):
    *_, counts = islice(walk(name), 500)

    assert counts.transitions > counts.states == 500


@pytest.mark.long
@pytest.mark.parametrize(
    "bug,rule",
    first_in_ci(
        [
            ("E01", "send_vote: send only a durable vote"),
            ("C08", "commit: commit with a quorum"),
            ("M06", "compare: snapshot's configuration"),
        ]
    ),
)
def test_the_monitor_alone_catches_a_planted_bug(bug, rule):
    ran = search("core", "--judge=monitor", f"--bug={bug}", "--seed=1", "--count=200")

    assert f"core: {rule}; to repeat" in ran.stdout, ran.stdout + ran.stderr


def test_the_monitor_alone_catches_a_read_that_an_earlier_term_confirms(monkeypatch):
    script = (ROOT / "tests/bugs/known_bugs/damage/Q14.txt").read_text("utf-8")
    follow_script(script)
    plant("Q14", monkeypatch)

    with pytest.raises(ProtocolViolation, match="confirm with a quorum"):
        follow_script(script)
