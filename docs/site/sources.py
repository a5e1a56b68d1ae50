"""Renders a file or a directory of the repository as a page, so that links to sources work."""

from __future__ import annotations

from html import escape
from pathlib import Path

from pygments import highlight
from pygments.formatters import HtmlFormatter
from pygments.lexers import TextLexer, get_lexer_for_filename
from pygments.util import ClassNotFound

from docs.site.paths import url

_PAGE = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>{title}</title>
<link rel="icon" href="{root}/playground/icon.svg">
<link rel="stylesheet" href="{root}/assets/source.css">
<h1><a href="{root}/index.html">huffleraft</a> {title}</h1>
{body}
</html>
"""


def source_page(path: Path, root: Path, folder: Path) -> str:
    """Write the page for *path* under *folder*, and return its name. Line N has the id ``L-N``."""
    title = path.relative_to(root).as_posix()
    # Static hosts hide the files and directories whose names begin with a dot.
    name = f"source/{title}.html".replace("/.", "/dot-")
    if not (page := folder / name).exists():
        body = _listing(path, name, root, folder) if path.is_dir() else _code(path)
        page.parent.mkdir(parents=True, exist_ok=True)
        text = _PAGE.format(title=escape(title), root=url(".", name), body=body)
        page.write_text(text, encoding="utf-8")
    return name


def _code(path: Path) -> str:
    try:
        lexer = get_lexer_for_filename(path.name, stripnl=False)
    except ClassNotFound:
        lexer = TextLexer(stripnl=False)
    formatter = HtmlFormatter(linespans="L", cssclass="prose" if path.suffix == ".md" else "code")
    return str(highlight(path.read_text("utf-8", "replace"), lexer, formatter))


def _listing(path: Path, name: str, root: Path, folder: Path) -> str:
    files = (one for one in sorted(path.iterdir()) if one.name != "__pycache__")
    links = ((url(source_page(one, root, folder), name), one.name) for one in files)
    items = (f'<li><a href="{escape(href)}">{escape(text)}</a></li>' for href, text in links)
    return f"<ul>{''.join(items)}</ul>"
