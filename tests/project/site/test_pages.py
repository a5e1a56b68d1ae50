"""The directives and links of a page are replaced, and a broken one is reported with its line."""

import json
import re
from dataclasses import replace

import pytest

from docs.site.pages import Copier
from docs.site.paths import ROOT, SiteError, pages
from huffleraft.playground import stories

CODE = '''\
LIMIT = 3


class Log:
    def append(self):
        """Add an entry."""
        return LIMIT
'''


@pytest.fixture
def copy(tmp_path, monkeypatch):
    """Return a function that copies a page of a small repository, and returns the copy's text."""
    good = stories.parse("good", "# Title: Good\n\ncluster n1 n2\ncrash n1\n")
    bad = replace(good, id="bad", script=("cluster n1 n2", "crash n9"))
    monkeypatch.setattr(stories, "load", lambda: {"good": good, "bad": bad})
    (tmp_path / "docs").mkdir()
    (tmp_path / "site").mkdir()
    for name in ("log.py", "good.txt", "bad.txt", "notes.md"):
        (tmp_path / name).write_text(CODE)

    def copy(text):
        page = tmp_path / "docs" / "page.md"
        page.write_text(f"# A page\n\n{text}\n")
        Copier(tmp_path, tmp_path / "site", pages(tmp_path)).copy(page)
        return (tmp_path / "site" / "page.md").read_text()

    return copy


@pytest.mark.parametrize(
    "text, expected",
    [
        ('[`Log.append`](../log.py "code")', '\ndef append(self):\n    """Add an entry."""\n'),
        ('[`Log.append`](../log.py "code body")', "\ndef append(self):\n    return LIMIT\n"),
        ('[`Log`](../log.py "symbol")', "[`Log`](source/log.py.html#L-4)"),
        ('[Go](../good.txt "play at=end")', "(playground/index.html#story=good&bug=none&at=1)"),
        ("[Notes](../notes.md#heading)", "[Notes](source/notes.md.html)"),
        ("[Here](page.md#a-page)", "[Here](page.md#a-page)"),
        ("`[text](missing.md)`", "`[text](missing.md)`"),
        ("> **Predict.** Who wins?", "> **Predict.**{ .predict } Who wins?"),
    ],
)
def test_a_directive_is_replaced(copy, text, expected):
    assert expected in copy(text)


def test_a_figure_refers_to_the_frames_of_its_story(copy, tmp_path):
    [name] = re.findall('data-frames="(.*?)"', copy('[A crash.](../good.txt "figure")'))
    frames = json.loads((tmp_path / "site" / name).read_text())
    assert [frame["servers"][0]["up"] for frame in frames] == [True, False]


@pytest.mark.parametrize(
    "text, message",
    [
        ('[`Log.pop`](../log.py "code")', "log.py does not define Log.pop"),
        ('[`append`](../log.py "symbol")', "log.py does not define append"),
        ("[gone](gone.md)", "gone.md does not exist"),
        ('[Bad.](../bad.txt "figure")', "bad.txt does not run: .*n9"),
        ('[Go](../log.py "play")', "log.py is not one of the playground's stories"),
        ('[Go](../good.txt "play at=2")', "good.txt has no frame 2"),
        ('[Good.](../good.txt "figure fast")', "fast is not an option"),
        ('[Good.](../good.txt "film")', '"film" is not a directive'),
    ],
)
def test_a_broken_link_is_reported_with_its_page_and_line(copy, text, message):
    with pytest.raises(SiteError, match=f"^docs/page.md:3: {message}"):
        copy(text)


@pytest.mark.full
def test_the_directives_and_links_of_every_page_resolve(tmp_path, monkeypatch):
    # Highlighting the linked sources would take most of the time.
    monkeypatch.setattr("docs.site.sources._code", lambda _: "")
    copier = Copier(ROOT, tmp_path, pages(ROOT))
    for file in copier.pages:
        copier.copy(file)
    assert "raft-figure" in (tmp_path / "index.md").read_text("utf-8")


def test_the_playground_lists_the_lessons_in_the_order_of_the_book():
    lessons = [story.id for story in stories.load().values() if story.kind == "lesson"]
    book = "".join(page.read_text("utf-8") for page in sorted(ROOT.glob("docs/book/[0-9]*.md")))
    linked = dict.fromkeys(["welcome", *re.findall(r'([\w-]+)\.txt "(?:figure|play)', book)])
    expected = [name for name in linked if name in lessons]
    assert lessons == expected, "run python -m docs.site.book"
