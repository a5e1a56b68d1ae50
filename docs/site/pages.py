"""Copies a Markdown page for the site, and replaces its links.

A link's title can ask for more than a link. CONTRIBUTING.md describes these directives.
"""

from __future__ import annotations

import re
import shutil
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from docs.site import figures
from docs.site.book import BLOCK, PREDICT
from docs.site.excerpts import excerpt, language
from docs.site.paths import SiteError, url
from docs.site.sources import source_page

_LINK: Final = re.compile(
    rf"(?P<generated>{BLOCK})"  # the site shows its own excerpts and figures
    r"|(?P<verbatim>^ *```(?s:.*?)^ *```$|``.+?``|`[^`\n]+`)"  # a link in code is only text
    r"|\[(?P<text>(?:`[^`]*`|[^\[\]`])*)\]"
    r'\((?P<file>[^\s)#]*)(?P<anchor>#[^\s)]*)?(?:\s+"(?P<title>[^"]*)")?\)',
    re.MULTILINE,
)
_IMAGES: Final = (".png", ".svg")


@dataclass(frozen=True, slots=True)
class Copier:
    """Copies the *pages* of the repository at *root* to *folder*, with all that they link to."""

    root: Path
    folder: Path
    pages: Mapping[Path, str]

    def copy(self, file: Path) -> None:
        """Copy one page. Raise SiteError if something that it refers to does not exist."""
        text = file.read_text("utf-8")

        def replace(link: re.Match[str]) -> str:
            try:
                return self._replace(link, file)
            except SiteError as error:
                line = text.count("\n", 0, link.start()) + 1
                raise SiteError(f"{file.relative_to(self.root)}:{line}: {error}") from None

        page = self.folder / self.pages[file]
        page.parent.mkdir(parents=True, exist_ok=True)
        copy = _LINK.sub(replace, text).replace(PREDICT, PREDICT + "{ .predict }")
        page.write_text(copy, encoding="utf-8")

    def _replace(self, link: re.Match[str], file: Path) -> str:
        if link["generated"]:
            return ""
        if link["verbatim"] or not link["file"] or ":" in link["file"]:
            return link[0]
        target, page, text = (file.parent / link["file"]).resolve(), self.pages[file], link["text"]
        if not (target.exists() and target.is_relative_to(self.root)):
            raise SiteError(f"{link['file']} does not exist")
        match (link["title"] or "").split():
            case ["code", *options]:
                return self._code(target, text.strip("`"), page, docstring=options != ["body"])
            case ["figure", *options]:
                return figures.figure(figures.run(target, options), text, page, self.folder)
            case ["play", *options]:
                return f"[{text}]({figures.run(target, options).link(page)})"
            case ["symbol"]:
                line, _ = excerpt(target, text.strip("`"))
                return f"[{text}]({url(self._publish(target), page)}#L-{line})"
            case []:
                anchor = re.sub(r"^#L(\d+).*", r"#L-\1", link["anchor"] or "")
                if target.suffix == ".md" and target not in self.pages:
                    anchor = ""  # it is shown as a source file, which has no headings
                return f"[{text}]({url(self._publish(target), page)}{anchor})"
            case _:
                raise SiteError(f'"{link["title"]}" is not a directive')

    def _code(self, file: Path, symbol: str, page: str, *, docstring: bool) -> str:
        line, source = excerpt(file, symbol, docstring=docstring)
        href = f"{url(self._publish(file), page)}#L-{line}"
        origin = f"[{file.relative_to(self.root).as_posix()}]({href})\n{{ .origin }}"
        return f"{origin}\n\n````{language(file)}\n{source}\n````"

    def _publish(self, target: Path) -> str:
        """Put *target* on the site unless it is a page, and return its name there."""
        if page := self.pages.get(target / "README.md" if target.is_dir() else target):
            return page
        if target.suffix not in _IMAGES:
            return source_page(target, self.root, self.folder)
        (self.folder / "images").mkdir(exist_ok=True)
        shutil.copyfile(target, self.folder / "images" / target.name)
        return f"images/{target.name}"
