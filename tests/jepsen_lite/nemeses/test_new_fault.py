"""A new fault needs only a kind, an action in the union, and a row, as CONTRIBUTING.md says."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from jepsen_lite import Target
from jepsen_lite.nemeses.catalogue import kinds_named
from jepsen_lite.nemeses.faults import Kill
from jepsen_lite.nemeses.schedules.writing import schedule_of
from jepsen_lite.report.page import write_report
from jepsen_lite.run.thorough.agenda import followers
from tests.jepsen_lite.nemeses.model_system import Behavior, run_model
from tests.jepsen_lite.nemeses.test_schedules import names, play
from tests.jepsen_lite.report.foreign import Run, failed

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[3]
ROW = """Row("unplug", "unplug:UNPLUG", "The leader dies behind cut links.",
    least_nodes=2, only_on=Nodes.REAL, follows="kill"),"""
UNION = "from jepsen_lite.nemeses.faults.unplug import Unplug\nFault: TypeAlias = Unplug |"


def test_a_kind_an_action_and_a_row_are_enough_to_add_a_fault(tmp_path):
    package = shutil.copytree(ROOT / "jepsen_lite", tmp_path / "jepsen_lite") / "nemeses"
    shutil.copy(Path(__file__).with_name("unplug.py"), package)
    shutil.copy(Path(__file__).with_name("unplug_action.py"), package / "faults" / "unplug.py")
    union = package / "faults" / "__init__.py"
    union.write_text(union.read_text("utf-8").replace("Fault: TypeAlias =", UNION), "utf-8")
    rows = (package / "built_in.py").read_text("utf-8").rpartition("\n)")[0]
    (package / "built_in.py").write_text(f"{rows}{ROW})", "utf-8")

    subprocess.run(
        [sys.executable, __file__],
        cwd=tmp_path,
        env=os.environ | {"PYTHONPATH": f"{tmp_path}{os.pathsep}{ROOT}"},
        check=True,
    )

    page = (tmp_path / "run" / "report.html").read_text("utf-8")
    assert "4 links went dead; n1 was killed" in page
    assert 'class="state off"' in page


def use_the_fault(folder):
    """This runs in a process that imports the changed copy of the package."""
    [kind] = kinds_named("unplug", Target())
    assert kind in kinds_named("everything", Target())
    assert kind not in kinds_named("all", Target())
    assert "unplug" in followers({"kill-one"})
    assert run_model(folder, "unplug", Behavior(), size=1).gaps == {"unplug": "not-applicable"}

    # `run_model` checks that the fault was undone, and reads the journal from its file.
    [record] = run_model(folder, "unplug", Behavior()).faults
    assert (type(record.fault).__name__, record.did_bite) == ("Unplug", True)
    assert (record.nodes, len(record.links)) == (("n1",), 4)
    assert record.fault.in_simulation() == Kill(("n1",))

    schedule = schedule_of([record], names(), "")
    assert "\nunplug leader links=leader<>all for=" in schedule
    [replayed], missed = play(folder, schedule, first="n3")
    assert (type(replayed.fault), replayed.nodes, missed) == (type(record.fault), ("n3",), ())

    run = Run()
    run.operation(0, "add", 1, at=10)
    run.faults.append(record)
    write_report(run.write(folder / "run", failed()))


if __name__ == "__main__":
    use_the_fault(Path.cwd())
