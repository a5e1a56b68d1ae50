"""Find the pages and sections of the book, and what their links point to."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from markdown_it import MarkdownIt
from markdown_it.token import Token

from huffleraft.shipped import DOCS, SHARE

COMMAND: Final = "huffleraft lab book"
INTRODUCTION: Final = "README"

ROOT: Final = Path(__file__).parents[3]
"""The folder that contains the package, in a checkout or an installation."""

MARKDOWN: Final = MarkdownIt().enable("table")


class NotInBook(LookupError):  # noqa: N818  # our style omits the Error suffix
    """There is no such page or section. The message lists those that exist."""


def names() -> list[str]:
    """Return the names of all pages: the introduction, the chapters, and then the others."""
    found = (path.stem for path in DOCS.glob("book/*.md"))
    return sorted(found, key=lambda name: (name != INTRODUCTION, name))


def source(page: str) -> str:
    """Return the Markdown of *page*."""
    return (DOCS / "book" / f"{page}.md").read_text("utf-8")


def title(page: str) -> str:
    """Return the first heading of *page*."""
    return source(page).partition("\n")[0].removeprefix("# ")


def contents() -> str:
    """Return a line with the name and the title of each page."""
    width = max(map(len, names()))
    return "\n".join(f"  {name:{width}}  {title(name)}" for name in names())


def sections(tokens: list[Token]) -> dict[str, int]:
    """Return the position of each heading in *tokens*, by the anchor that a code host gives it."""
    found: dict[str, int] = {}
    for position, token in enumerate(tokens):
        if token.type == "heading_open":
            found.setdefault(_anchor(tokens[position + 1].content), position)
    return found


def _anchor(heading: str) -> str:
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")


def find(place: str) -> tuple[str, str]:
    """Return the page and the anchor, if any, of `7` or `docs/book/07-disks.md#the-rule`."""
    path, _, section = place.partition("#")
    wanted = re.split(r"[/\\]", path)[-1].lower().removesuffix(".md")
    for page in names():
        number, _, subject = page.partition("-")
        if wanted == page.lower() or (number.isdigit() and wanted.zfill(2) in {number, subject}):
            break
    else:
        raise NotInBook(f"the book has no page {path!r}; its pages are:\n{contents()}")
    anchors = sections(MARKDOWN.parse(source(page)))
    if section and _anchor(section) not in anchors:
        listed = "".join(f"\n  {page}#{anchor}" for anchor in anchors)
        raise NotInBook(f"{page} has no section {section!r}; its sections are:{listed}")
    return page, _anchor(section)


@dataclass(frozen=True)
class Link:
    """A link to a *path* in the repository. CONTRIBUTING.md describes *directive* and *options*."""

    path: str
    fragment: str
    """The anchor with its `#`, or an empty string."""
    directive: str
    options: list[str]

    @property
    def page(self) -> str | None:
        """The name of the page, if the link stays in the book."""
        return Path(self.path).stem if self.path.startswith("docs/book/") else None

    @property
    def file(self) -> Path | None:
        """The file that the link points to, if the reader has it."""
        file = (ROOT if self.path.startswith("huffleraft/") else SHARE) / self.path
        return file if file.is_file() else None

    @property
    def is_name(self) -> bool:
        """Whether the link's text names a symbol or a rule, and so needs no remark."""
        return bool(self.directive or (self.fragment and self.path.endswith("/rules.md")))

    @property
    def remark(self) -> str:
        """The words that replace a link that cannot be followed."""
        return "" if self.is_name else f"{self.path} in the repository"


def relink(tokens: list[Token], page: str, resolve: Callable[[Link], tuple[str, str]]) -> None:
    """Rewrite the relative links in the *tokens* of *page*.

    *resolve* returns a link's new address, and a remark to put after it. Either may be empty.
    """
    for block in tokens:
        if not block.children:
            continue
        children, address, remark = [], "", ""
        for token in block.children:
            if token.type == "link_open":
                href = str(token.attrs["href"])
                address, remark = (href, "") if ":" in href else resolve(_link(token, page))
                token.attrs = {"href": address}
            if address or not token.type.startswith("link_"):
                children.append(token)
            if remark and token.type == "link_close":
                children.append(Token("text", "", 0, content=f" ({remark})"))
        block.children = children


def _link(token: Token, page: str) -> Link:
    file, mark, anchor = str(token.attrs["href"]).partition("#")
    directive, *options = str(token.attrs.get("title", "")).split(" ")
    path = posixpath.normpath(f"docs/book/{file or page + '.md'}")
    path = path.removeprefix("../../")  # The wheel adds this to the links to source code.
    return Link(path, mark + anchor, directive, options)
