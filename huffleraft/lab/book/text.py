"""Render a page or a section of the book as text, for a terminal or a pipe."""

from __future__ import annotations

import re
from typing import ClassVar, Final

from markdown_it.token import Token
from rich import markdown
from rich.console import Console, ConsoleOptions, RenderResult
from rich.table import Table
from rich.text import Text
from rich.theme import Theme

from huffleraft.lab.book.pages import COMMAND, MARKDOWN, Link, relink, sections, source

_WIDTH_MAX: Final = 100
_GLUE: Final = "\N{SYMBOL FOR SPACE}"
"""Takes the place of the spaces in a command, so that it is not wrapped."""

_STILL: Final = re.compile(r"^!\[.*\]\(\.\./images/book/.*\)\n\n.*\n", re.MULTILINE)
"""A still and its caption. The list of all steps repeats the caption."""

_PICTURE: Final = re.compile(r"!\[([^]]*)\]\(.*?\)")
_SUMMARY: Final = re.compile(r"<details.*<summary>(.*)</summary>(\s*<details.*)?")
_SUPERSCRIPTS: Final = "⁰¹²³⁴⁵⁶⁷⁸⁹"
_ASCII: Final = {
    **dict(zip(f"{_SUPERSCRIPTS}─│▌◀▶●•✓\N{MINUS SIGN}", "0123456789-||<>**+-", strict=True)),
    "§": "S",
    "≤": "<=",
}


def render(page: str, anchor: str, console: Console) -> str:
    """Return the section *anchor*, or all of *page*, in the width and encoding of *console*."""
    prose = _PICTURE.sub(r"(Picture: \1)", _STILL.sub("", source(page)))
    tokens = MARKDOWN.parse(_SUMMARY.sub(r"**\1:**", prose))
    tokens = [token for token in tokens if token.type != "html_block"]
    relink(tokens, page, lambda link: ("", _remark(link)))
    if not console.is_terminal or console.no_color:
        for word in (child for token in tokens for child in token.children or ()):
            word.content = f"`{word.content}`" if word.type == "code_inline" else word.content
    document = _Document("", hyperlinks=False)
    document.parsed = _section(tokens, anchor) if anchor else tokens
    with console.use_theme(Theme({"markdown.code": "cyan"})), console.capture() as captured:
        console.print(document, width=_WIDTH_MAX, crop=False)
    text = re.sub(r"(?m) +$", "", captured.get()).replace(_GLUE, " ").strip("\n")
    if console.legacy_windows:  # Such a console would show the escape codes.
        text = Text.from_ansi(text).plain
    if console.options.ascii_only:
        text = re.sub(f"[{_SUPERSCRIPTS}]+", r"^\g<0>", text).translate(str.maketrans(_ASCII))
    return text


def _section(tokens: list[Token], anchor: str) -> list[Token]:
    """Return the heading *anchor*, and all up to the next one of the same or a higher level."""
    heading, *rest = tokens[sections(tokens)[anchor] :]
    ends = (place for place in sections(rest).values() if rest[place].tag <= heading.tag)
    return [heading, *rest[: next(ends, None)]]


def _remark(link: Link) -> str:
    if link.page:
        return f"{COMMAND} {link.page}{link.fragment}".replace(" ", _GLUE)
    if link.directive == "play":
        return "with --browser"
    if link.file and (link.directive in {"code", "figure"} or not link.is_name):
        return str(link.file).replace(" ", _GLUE)
    return link.remark


class _Heading(markdown.Heading):
    """A heading that can be recognized without colours."""

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        yield Text(f"{'#' * int(self.tag[1])} {self.text.plain}", "bold")


class _Code(markdown.CodeBlock):
    """Code whose lines stay whole, so that commands can be copied and diagrams keep their shape."""

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        for line in self.text.plain.splitlines():
            yield Text(f"    {line}", no_wrap=True, overflow="ignore")


class _Table(markdown.TableElement):
    """A table that becomes a list of records if its columns would have to cut words."""

    def __rich_console__(self, console: Console, options: ConsoleOptions) -> RenderResult:
        [table] = super().__rich_console__(console, options)
        assert isinstance(table, Table)
        if not any("…" in segment.text for segment in console.render(table, options)):
            yield table
            return
        for row in zip(*(column.cells for column in table.columns), strict=True):
            for column, cell in zip(table.columns, row, strict=True):
                yield Text(f"{column.header}: {cell}".removeprefix(": "))
            yield Text()


class _Document(markdown.Markdown):
    elements: ClassVar = markdown.Markdown.elements | {
        "heading_open": _Heading,
        "fence": _Code,
        "table_open": _Table,
    }
