"""Links that open a script in the playground. `static/links.js` reads them."""

from __future__ import annotations

import zlib
from base64 import urlsafe_b64encode
from collections.abc import Iterable
from urllib.parse import parse_qsl, urlencode

from huffleraft.version import __version__

SETTINGS = "# Playground:"
"""Begins the line of a saved script that has the fields of its link, such as `story=figure-8`."""


def read_settings(script: Iterable[str]) -> dict[str, str]:
    """Return the fields in the `SETTINGS` line of *script*, if it has one."""
    line = next((line for line in script if line.startswith(SETTINGS)), "")
    fields = parse_qsl("&".join(line.removeprefix(SETTINGS).split()))
    return {name: value for name, value in fields if name in ("story", "bug", "needs")}


def fragment(
    script: Iterable[str], bug: str | None = None, at: int | str | None = None, **settings: str
) -> str:
    """Return the part of a link that starts with `#`, for the lines of *script*.

    The page switches *bug* on and shows the frame *at*, which may be "end". The link names this
    version, because a different core may send different messages, and a script can then become
    impossible.
    """
    compressed = zlib.compress("\n".join(script).encode(), level=9, wbits=-zlib.MAX_WBITS)
    encoded = urlsafe_b64encode(compressed).decode().rstrip("=")
    fields = {"v": __version__, **settings, "bug": bug, "at": at, "s": encoded}
    return "#" + urlencode({name: value for name, value in fields.items() if value is not None})
