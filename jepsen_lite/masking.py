"""Keep passwords out of what the suite prints and stores."""

import re
from typing import Final

MASK: Final = "***"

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


def is_masked(value: str) -> bool:
    """Return whether *value* is `MASK`, or a URL whose password has been replaced by it."""
    return value == MASK or any(one[0].endswith(MASK) for one in _PASSWORD.finditer(value))
