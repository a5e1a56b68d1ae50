"""Runs the cases of `endings.py`: each ending of a program, at each moment of its node's work."""

import pytest

from tests.support.processes import Running

pytestmark = pytest.mark.full

MOMENTS = [
    "opening-disk",
    "applying",
    "running-a-batch",
    "saving-class",
    "restoring-class",
    "closing-disk",
]
IN_THE_OTHER_THREAD = ["opening-class", "saving-disk", "restoring-disk", "closing-class"]


@pytest.mark.parametrize("api, endings", [("asyncio", 10), ("trio", 7), ("blocking", 6)])
@pytest.mark.parametrize("moments", [MOMENTS, IN_THE_OTHER_THREAD])
def test_a_program_exits_unlocks_its_directory_and_keeps_its_state(api, endings, moments, tmp_path):
    module = ("-m", "tests.end_to_end.embeddings.endings")
    with Running(tmp_path, api, *moments, module=module) as cases:
        assert cases.end(within=170) == 0, cases.report()
    assert [line for line in cases.out if not line.endswith(": ok")] == []
    assert len(cases.out) == endings * len(moments)
