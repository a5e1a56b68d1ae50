"""Render the book as files for the playground's server, so that its figures can be played."""

from __future__ import annotations

from functools import partial
from html import escape
from pathlib import Path
from typing import Final

from huffleraft.lab.book import pages
from huffleraft.lab.book.pages import MARKDOWN, Link
from huffleraft.shipped import DOCS

Files = dict[str, tuple[str, bytes]]
"""The content type and the body for each path."""

_PAGE: Final = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>{title}</title>
<link rel="stylesheet" href="/book/style.css">
<link rel="icon" href="/icon.svg">
<nav>
<a href="/book/README#contents">Contents</a> <a href="/book/labs">The labs</a>
<a href="/">The playground</a>
</nav>
<main>{body}</main>
</html>
"""


def files() -> Files:
    """Return the pages, their pictures, and the other files that they link to."""
    found = {"/book/style.css": ("text/css", Path(__file__).with_name("style.css").read_bytes())}
    for page in pages.names():
        tokens = MARKDOWN.parse(pages.source(page))
        for anchor, position in pages.sections(tokens).items():
            tokens[position].attrs["id"] = anchor
        pages.relink(tokens, page, partial(_resolve, found))
        body = MARKDOWN.renderer.render(tokens, MARKDOWN.options, {})
        html = _PAGE.format(title=escape(pages.title(page)), body=body)
        found[f"/book/{page}"] = "text/html; charset=utf-8", html.encode()
    for image in DOCS.glob("images/**/*.svg"):
        found[f"/{image.relative_to(DOCS).as_posix()}"] = "image/svg+xml", image.read_bytes()
    return found


def _resolve(found: Files, link: Link) -> tuple[str, str]:
    """Return the address and the remark for *link*. Add a linked file to *found*."""
    if link.page:
        return f"/book/{link.page}{link.fragment}", ""
    if link.directive in {"figure", "play"}:
        bug = "".join(f"&{option}" for option in link.options if option.startswith("bug="))
        return f"/#story={Path(link.path).stem}{bug}", ""
    if link.file:
        found[f"/{link.path}"] = "text/plain; charset=utf-8", link.file.read_bytes()
        return f"/{link.path}", ""
    return "", link.remark
