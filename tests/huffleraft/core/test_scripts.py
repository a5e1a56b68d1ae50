"""Each golden script (a scenario with its expected output) must still produce that output.

`pytest tests/huffleraft/core/test_scripts.py --rewrite` records the output again. Commit the result
only if you can explain every changed line.
"""

from pathlib import Path

import pytest

from huffleraft.playground.stories import FOLDER
from huffleraft.scripts import Scenario, parse_script, run_script

SCRIPTS = sorted((Path(__file__).parent / "scripts").glob("*.txt"))


@pytest.mark.parametrize("script", SCRIPTS, ids=lambda path: path.stem)
def test_a_golden_script_produces_its_recorded_output(
    script: Path, request: pytest.FixtureRequest
) -> None:
    actual = run_script(script.read_text("utf-8"))

    if request.config.getoption("--rewrite"):
        script.write_text(actual, "utf-8")
    assert actual == script.read_text("utf-8-sig"), f"{script.name} differs; see --rewrite"


def test_in_figure_8_an_entry_is_on_a_majority_and_is_then_overwritten() -> None:
    scenario, holders = Scenario(), []
    for command in parse_script((FOLDER / "figure-8.txt").read_text("utf-8")).commands:
        scenario.execute(command.text)
        logs = [node.disk.log for node in scenario.cluster.nodes.values()]
        holders.append(sum(log.term_at(2) == 2 for log in logs))

    assert max(holders) == 3
    assert holders[-1] <= 1
    committed, _ = scenario.cluster.history.committed[1]
    assert (committed.index, committed.term) == (2, 3)


def test_at_least_60_golden_scripts_are_collected() -> None:
    assert len(SCRIPTS) >= 60
