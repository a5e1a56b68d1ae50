"""The book's excerpts and stills are generated from the code, and are up to date."""

import re
from xml.etree import ElementTree as ET

import pytest

from docs.site import book
from docs.site.pages import Copier
from docs.site.paths import ROOT, SiteError, pages

CODE = '[`LIMIT`](../../log.py "code")'


def figure(options=""):
    return f'[Two winners.](../../two-votes.txt "figure{options}")'


@pytest.fixture
def generate(tmp_path):
    """Return a function that generates a book of one chapter, and returns the chapter's path."""
    (tmp_path / "docs/book").mkdir(parents=True)
    (tmp_path / "log.py").write_text("LIMIT = 3\n")
    (tmp_path / "two-votes.txt").touch()

    def generate(text):
        page = tmp_path / "docs/book/01-one.md"
        page.write_text(f"# 1. One\n\n{text}\n\nThe end.\n", "utf-8")
        book.write(tmp_path)
        return page

    return generate


def test_the_book_is_up_to_date():
    stale = [str(path.relative_to(ROOT)) for path in book.changes(ROOT)]
    assert not stale, f"run `{book.COMMAND}`, and check that the text still fits what changed"


def test_an_excerpt_follows_its_source(generate, tmp_path):
    page = generate(CODE)
    assert "````python\nLIMIT = 3\n````" in page.read_text("utf-8")
    assert not book.changes(tmp_path)

    (tmp_path / "log.py").write_text("LIMIT = 4\n")
    assert book.write(tmp_path) == [page]
    assert re.findall("LIMIT = .", page.read_text("utf-8")) == ["LIMIT = 4"]


@pytest.mark.parametrize(
    "options, state, leaders",
    [("", "The bug is on", ["n1", "n3"]), (" bug=none", "The bug is off", ["n1"])],
)
def test_a_still_shows_the_run_with_the_figures_bug(generate, options, state, leaders):
    page = generate(figure(f"{options} still=8"))
    [image] = re.findall(r"!\[.*\]\((.*)\)", page.read_text("utf-8"))
    texts = list(ET.parse(page.parent / image).getroot().itertext())
    assert state in texts
    assert [text.split()[0] for text in texts if text.endswith(" leader")] == leaders


def test_a_changed_missing_or_unused_still_is_out_of_date(generate, tmp_path):
    generate(figure())
    [still] = tmp_path.glob("docs/images/book/*.svg")
    still.write_text("<svg/>")
    assert list(book.changes(tmp_path)) == [still]

    unused = still.rename(still.with_name("unused.svg"))
    assert set(book.write(tmp_path)) == {still, unused}
    assert list(still.parent.iterdir()) == [still]


@pytest.mark.parametrize(
    "text, message",
    [
        (figure(" still=99"), "01-one.md:3: two-votes.txt has no caption 99"),
        (figure(" bug=X99"), "01-one.md:3: there is no bug X99"),
        (CODE.replace("LIMIT", "SIZE"), "01-one.md:3: log.py does not define SIZE"),
    ],
)
def test_a_broken_directive_is_reported_with_its_page_and_line(generate, text, message):
    with pytest.raises(SiteError, match=message):
        generate(text)


def test_a_block_without_its_end_does_not_swallow_the_text_after_it(generate, tmp_path):
    page = generate(f"{CODE}\n\nSome prose.\n\n{CODE}")
    page.write_text(page.read_text("utf-8").replace("<!-- end -->", "", 1), "utf-8")
    with pytest.raises(SiteError, match="has lost its link or its <!-- end -->"):
        book.write(tmp_path)


def test_the_site_shows_a_player_and_one_excerpt_instead_of_the_blocks(generate, tmp_path):
    page = generate(f"{figure()}\n\n{CODE}")
    Copier(tmp_path, tmp_path / "site", pages(tmp_path)).copy(page)
    copy = (tmp_path / "site/book/01-one.md").read_text("utf-8")
    assert (copy.count("raft-figure"), copy.count("LIMIT = 3")) == (1, 1)
    assert ".svg" not in copy
    assert copy.endswith("\n\nThe end.\n")
