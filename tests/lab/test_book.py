"""`huffleraft lab book` opens every page that a failure or another page refers to."""

import io
import re
from html import unescape
from urllib.parse import parse_qs, urljoin

import pytest
from click.testing import CliRunner
from rich.console import Console

from huffleraft.cli.lab import app
from huffleraft.lab.book import pages, text, web
from huffleraft.lab.rules import Rule
from huffleraft.playground import stories


def read(*words, code=0):
    result = CliRunner().invoke(app, ["book", *words], env={"FORCE_COLOR": None, "COLUMNS": "80"})
    assert result.exit_code == code, result.output
    return result.output


@pytest.mark.long
def test_the_link_of_every_rule_opens_its_section():
    for place in {rule.link for rule in Rule}:
        assert read(place).startswith("##"), place


@pytest.mark.parametrize("page", ["7", "07", "disks", "docs/book/07-disks.md", r"book\07-Disks"])
def test_a_page_has_several_names(page):
    assert pages.find(f"{page}#the-rule") == ("07-disks", "the-rule")


def test_a_section_is_printed_alone_and_without_markup():
    output = read("6#the-rule")
    assert re.findall("(?m)^#.*", output) == ["## The rule"]
    assert output.count("n5 tries twice") == 1
    assert not re.search(r"\*\*|<details|<!--|\]\(|\x1b| \n", output)


def test_the_choices_are_listed():
    assert "7. Disks and crashes" in read()
    assert "07-disks" in read("99", code=2)
    assert "07-disks#the-rule" in read("7#nothing", code=2)


@pytest.mark.long
@pytest.mark.parametrize("page", pages.names())
def test_a_page_is_whole_in_a_narrow_ascii_pipe_and_its_commands_work(page):
    console = Console(file=io.TextIOWrapper(io.BytesIO(), "ascii"), width=60, color_system=None)
    output = text.render(page, "", console)
    assert not re.findall(r"[^\n -~]", output.replace(str(pages.ROOT), ""))
    for token in pages.MARKDOWN.parse(pages.source(page)):
        if token.type == "fence" and token.content.isascii():
            assert all(line.rstrip() in output for line in token.content.splitlines())
    for place in set(re.findall(rf"\({pages.COMMAND} (\S+?)\)", output)):
        pages.find(place)


def dead_links(files):
    for page in (f"/book/{name}" for name in pages.names()):
        for link in re.findall(r'(?:href|src)="(?!https:)(.*?)"', files[page][1].decode()):
            path, _, anchor = urljoin(page, unescape(link)).partition("#")
            if path in {"/", "/icon.svg"}:  # These are the playground's.
                works = not anchor or parse_qs(anchor)["story"][0] in stories.load()
            else:
                works = path in files and (
                    not anchor or f'id="{anchor}"' in files[path][1].decode()
                )
            if not works:
                yield link


@pytest.mark.long
def test_no_link_or_picture_in_the_browser_is_dead():
    files = web.files()
    assert not list(dead_links(files))

    del files["/images/roles.svg"]
    files["/book/labs"] = "text/html", b""
    assert {"../images/roles.svg", "/book/labs#stage-1-elections"} <= set(dead_links(files))
