"""CI plants one bug for each simulator and search. The full run plants the rest."""

from collections.abc import Callable, Hashable, Iterable
from typing import Any

import pytest


def first_in_ci(
    cases: Iterable[Any],
    *,
    per: Callable[..., Hashable] = lambda *_: None,
    name: Callable[..., str | None] = lambda *_: None,
) -> list[Any]:
    """Return *cases* as parameters of a test, and mark all but the first with `full`.

    If the cases test several checks, *per* returns the check of a case, and the first case of each
    check stays in CI. *name* returns the id of a case. Both are called with the case's values.
    """
    seen, parameters = set(), []
    for case in cases:
        values = case if isinstance(case, tuple) else (case,)
        marks = [pytest.mark.full] if per(*values) in seen else []
        parameters.append(pytest.param(*values, marks=marks, id=name(*values)))
        seen.add(per(*values))
    return parameters
