"""Keep passwords out of what the suite prints and stores."""

import re
from collections.abc import Iterable
from typing import Final

MASK: Final = "***"

PRIVATE: Final = ".jepsen-private"
"""The name of `Node.private`, which no run leaves behind."""

_SECRET_CHARACTERS_MIN: Final = 4
"""A shorter value, such as 1 or on, occurs in any text."""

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
    """Replace each line of each of *secrets* in *text*."""
    lines = {line.strip() for secret in secrets for line in secret.splitlines()}
    for line in sorted(lines, key=len, reverse=True):
        if len(line) >= _SECRET_CHARACTERS_MIN:
            text = text.replace(line, MASK)
    return text


def is_masked(value: str) -> bool:
    """Return whether *value* is `MASK`, or a URL whose password has been replaced by it."""
    return value == MASK or any(one[0].endswith(MASK) for one in _PASSWORD.finditer(value))
