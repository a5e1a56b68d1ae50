"""Parse a report, so that tests can query its elements and text."""

from __future__ import annotations

from html.parser import HTMLParser
from pathlib import Path
from xml.etree.ElementTree import Element, TreeBuilder


class _Parser(HTMLParser):
    def __init__(self) -> None:
        super().__init__()
        self.builder = TreeBuilder()

    def handle_starttag(self, tag, attrs):
        self.builder.start(tag, {name: value or "" for name, value in attrs})
        if tag in {"meta", "link"}:
            self.builder.end(tag)

    def handle_endtag(self, tag):
        self.builder.end(tag)

    def handle_data(self, data):
        self.builder.data(data)


def parse(path: Path) -> Element:
    """Return the root element of the page at *path*."""
    parser = _Parser()
    parser.feed(path.read_text(encoding="utf-8"))
    return parser.builder.close()


def one(root: Element, path: str) -> Element:
    """Return the first element below *root* that matches *path*."""
    found = root.find(f".//{path}")
    assert found is not None, f"the page has no {path}"
    return found


def text(element: Element) -> str:
    """Return all the text in *element*."""
    return "".join(element.itertext())


def rows(element: Element) -> list[list[str]]:
    """Return the text of each cell of the tables in *element*."""
    return [[text(cell) for cell in row] for row in element.findall(".//tbody/tr")]


def extent(rectangle: Element) -> tuple[float, float]:
    """Return the left and right end of an SVG rectangle."""
    left = float(rectangle.attrib["x"])
    return left, left + float(rectangle.attrib["width"])


def fits_a_screen(summary):
    """Return whether *summary* and the next prompt fit a terminal of 100 by 24, which wraps."""
    return sum(len(range(0, len(line), 100)) or 1 for line in summary.splitlines()) < 24
