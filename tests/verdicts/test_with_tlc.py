"""The cells of the table that need Java. A stage selects them by the name of this file."""

import pytest

from tests.verdicts.test_table import cells
from tests.verification.spec.conftest import tlc  # noqa: F401

pytestmark = pytest.mark.full


@pytest.mark.usefixtures("tlc")
@pytest.mark.parametrize("row, cell", cells(needs_java=True))
def test_a_cell(row, cell):
    outcome = row.evaluate(cell)
    assert outcome is cell.expected
