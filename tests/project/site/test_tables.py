"""The manual's reference tables agree with the tables in the source."""

import pytest

from docs.site.paths import ROOT, SiteError
from docs.site.tables import COMMAND, TABLES, stale_pages

END = "<!-- end of table -->\n"
EMPTY = "".join(f"<!-- table: {name} -->\n{END}Some text.\n" for name in TABLES)


@pytest.fixture
def page(tmp_path):
    (tmp_path / "docs").mkdir()
    return tmp_path / "docs" / "page.md"


def test_the_manual_shows_every_table_and_none_is_stale():
    assert not list(stale_pages(ROOT)), f"run `{COMMAND}`"


def test_an_edited_table_is_restored_and_the_text_around_it_is_kept(tmp_path, page):
    page.write_text(EMPTY)
    filled = stale_pages(tmp_path)[page]
    page.write_text(filled.replace("`bridge`", "`tunnel`"))

    assert stale_pages(tmp_path) == {page: filled}
    assert filled.count("Some text.") == len(TABLES)


@pytest.mark.parametrize(
    "old, new, message",
    [
        ("gaps", "gasp", "unknown table gasp"),
        ("gaps", "models", "no page shows these tables: gaps"),
        (END, "", "must directly follow"),
    ],
)
def test_a_wrong_marker_is_an_error(tmp_path, page, old, new, message):
    page.write_text(EMPTY.replace(old, new, 1))

    with pytest.raises(SiteError, match=message):
        stale_pages(tmp_path)
