"""Wrong code is noticed: the page tells it of every change, and here it is seen of some."""

import pytest

from tests.verification.spec.divergences import PAGE, RULES, looked, page, recorded, unnoticed


def test_the_page_tells_of_every_change_and_none_goes_unnoticed() -> None:
    found = recorded()
    stale = "run `python -m tests.verification.spec.divergences --table`"

    assert list(found) == list(RULES), stale
    assert PAGE.read_text("utf-8") == page(found), stale
    assert unnoticed(found) == []


@pytest.mark.deep
@pytest.mark.timeout(120)
@pytest.mark.parametrize("row", ["acknowledged-early", "T02"])
def test_the_vectors_notice_what_the_code_says_too_early(row: str) -> None:
    assert looked(row, "vectors")


def test_what_the_counts_alone_notice_is_not_enough() -> None:
    told = {"traces": None, "vectors": None, "counts": "fewer states"}
    assert unnoticed({"a": told, "b": told | {"traces": "rejected"}}) == ["a"]
