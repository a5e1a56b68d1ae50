"""Keep passwords out of what the suite prints and stores."""

import json
import re
from collections.abc import Iterable
from functools import cache
from html import escape
from typing import Final

MASK: Final = "***"

PRIVATE: Final = ".jepsen-private"
"""The name of `Node.private`, which no run leaves behind."""

_SECRET_CHARACTERS_MIN: Final = 4
"""A shorter value, such as 1 or on, occurs in any text."""

_PUBLIC_WORDS: Final = frozenset(
    {"localhost", "127.0.0.1", "0.0.0.0", "true", "false", "none", "null"}  # noqa: S104
)
"""These values hide nothing, and an error message needs them."""

_PASSWORD: Final = re.compile(
    r"""
    (?P<user>://[^\s:/?\#"<\[\\]*:)
    (?!\d*[/?\#])  # This is a port, and an @ after it belongs to the path.
    (?:(?!://)[^\s"<\\]|\\[^n]){1,2000}(?=@)
    | (?P<parameter>[?&;](?:ssl)?password=)(?:[^\s&"'<\\]|\\u[0-9a-f]{4})+
    """,
    re.VERBOSE,
)
"""No match goes beyond a string of JSON or an element of HTML, so whole files can be masked."""


def mask_passwords(text: str) -> str:
    """Replace the password of each URL in *text*, whether it is before an @ or in the query."""
    if "://" not in text:
        return text
    return _PASSWORD.sub(rf"\g<user>\g<parameter>{MASK}", text)


def mask_values(text: str, secrets: Iterable[str]) -> str:
    """Replace each line of each of *secrets* in *text*, also where it is escaped."""
    lines = {line.strip() for secret in secrets for line in secret.splitlines()}
    for line in sorted(lines, key=len, reverse=True):
        if len(line) >= _SECRET_CHARACTERS_MIN and line.lower() not in _PUBLIC_WORDS:
            text = _pattern_of(line).sub(MASK, text)
    return text


@cache
def _pattern_of(secret: str) -> re.Pattern[str]:
    return re.compile("".join(map(_forms_of, secret)))


def _forms_of(character: str) -> str:
    """Return a pattern for *character* in plain text, a URL, JSON, HTML or SQL.

    Libraries differ in which characters they escape, so each one may have any form.
    """
    if character.isascii() and character.isalnum():
        return character
    code, data = ord(character), character.encode(errors="surrogateescape")
    forms = {
        "".join(f"%{byte:02x}" for byte in data),
        json.dumps(character)[1:-1],
        f"\\u{code:04x}",
        f"\\{character}",
        escape(character),
        f"&#{code};",
        f"&#{code:03};",
        f"&#x{code:x};",
        {" ": "+", "'": "''"}.get(character, character),
        character,
    }
    return f"(?i:{'|'.join(map(re.escape, sorted(forms, key=len, reverse=True)))})"


def is_masked(value: str) -> bool:
    """Return whether *value* is `MASK`, or a URL whose password has been replaced by it."""
    return value == MASK or any(one[0].endswith(MASK) for one in _PASSWORD.finditer(value))
