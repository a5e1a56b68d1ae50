"""The planted bugs that few seeds catch have a stored script, which needs no luck."""

from pathlib import Path

import pytest

from huffleraft.core.invariants import InvariantViolation
from huffleraft.playground.patching import patched_code
from huffleraft.scripts import Scenario, play
from tests.bugs.known_bugs.catalogue import BUGS
from tests.bugs.known_bugs.checks import Schedules
from tests.verification.properties.healing import catch_up_idly

STORED = {file.stem: file for file in Path(__file__).with_name("counterexamples").iterdir()}


def replay(script):
    scenario = Scenario()
    play(script, scenario)
    catch_up_idly(scenario.cluster)


@pytest.mark.parametrize("name", sorted(STORED))
def test_a_stored_script_violates_the_invariant_only_with_its_bug(name, monkeypatch):
    (check,) = [check for check in BUGS[name].checks if isinstance(check, Schedules)]
    script = STORED[name].read_text("utf-8")
    replay(script)

    for function, code in patched_code(BUGS[name].patches).items():
        monkeypatch.setattr(function, "__code__", code)

    with pytest.raises(InvariantViolation, match=check.invariant):
        replay(script)
