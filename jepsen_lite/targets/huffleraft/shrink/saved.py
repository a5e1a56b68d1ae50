"""Turn a recorded schedule into the source of a pytest test that is easy to read and edit."""

from __future__ import annotations

import re
from dataclasses import MISSING, fields
from textwrap import fill
from typing import Final

from jepsen_lite.targets.huffleraft.plan import Plan
from jepsen_lite.targets.huffleraft.shrink.steps import Steps

_TEST: Final = '''\
"""Regression test: the check *{check}* must not fail after these steps:

{scenario}
"""

from jepsen_lite.replay import {names}

PLAN = {plan}
STEPS = [
{steps}
]


def test_{check}(tmp_path):
    found = replay(PLAN, STEPS, tmp_path).check("{check}")
    assert found.valid is not Verdict.FALSE, found.message
'''

_LINK: Final = re.compile(r"Link\(source=('\w+'), target=('\w+')\)")


def saved_test(plan: Plan, steps: Steps, check: str) -> str:
    """Return the source of a test that replays *steps* and fails if the check *check* fails."""
    sources = [_LINK.sub(r"Link(\1, \2)", f"{step!r},") for step in steps]
    used = set(re.findall(r"\b[A-Z]\w+(?=\()", " ".join(sources)))
    values = {one.name: getattr(plan, one.name) for one in fields(plan)}
    changed = [
        f"{one.name}={values[one.name]!r}"
        for one in fields(plan)
        if one.default is MISSING or values[one.name] != one.default
    ]
    return _TEST.format(
        check=check,
        scenario="\n".join(map(str, steps)),
        names=", ".join(sorted({*used, "Plan", "Verdict", "replay"})),
        plan=f"Plan({', '.join(changed)})",
        steps="\n".join(map(_wrap, sources)),
    )


def _wrap(step: str) -> str:
    """Wrap *step*, the Python source of one step, at 100 columns.

    Breaking lines at spaces is safe because the string literals in a step contain no spaces.
    """
    return fill(
        step,
        width=100,
        initial_indent=" " * 4,
        subsequent_indent=" " * 8,
        break_long_words=False,
        break_on_hyphens=False,
    )
