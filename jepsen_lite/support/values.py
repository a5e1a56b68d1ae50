"""The values that clients read and write, and their formatting in messages.

A value is an integer, a string, or null, which means that the key is absent. The integer 1 and the
string "1" are different values. Booleans and floats are not allowed, because Python treats `1`,
`True` and `1.0` as equal and the checker could not distinguish them.
"""

import json
import unicodedata
from collections.abc import Sequence
from dataclasses import dataclass
from typing import TypeAlias

from jepsen_lite.masking import mask_passwords

Value: TypeAlias = int | str | None
Key: TypeAlias = int | str | None
"""The key of an operation. It is None in a model that has no keys."""

_SHOWN_CHARACTERS_MAX = 60


@dataclass(frozen=True, slots=True)
class Observed:
    """A value that a client observed. The wrapper distinguishes "observed null" from "unknown"."""

    value: Value


def is_value(thing: object) -> bool:
    """Return whether *thing* is an integer, a string or None. Booleans and floats do not count."""
    return thing is None or type(thing) is int or type(thing) is str


def readable_json(thing: object) -> str:
    """Format *thing* as JSON that is safe to print, and that keeps the letters of any script.

    Text is escaped if it has invisible characters, or if it is not normalized, because two values
    that differ could then look the same.
    """
    text = json.dumps(thing, default=str, ensure_ascii=False)
    if text.isprintable() and unicodedata.is_normalized("NFC", text):
        return text
    return json.dumps(thing, default=str)


def show(thing: object) -> str:
    """Format *thing* with `readable_json`, truncating it if it is long."""
    text = readable_json(thing)
    if len(text) <= _SHOWN_CHARACTERS_MAX:
        return text
    return f"{text[:_SHOWN_CHARACTERS_MAX]}... ({len(text)} characters)"


def printable(text: str) -> str:
    """Mask the passwords of URLs, and escape control characters, which a terminal would obey."""
    text = mask_passwords(text)
    if text.isprintable():
        return text
    return "".join(one if one.isprintable() else ascii(one)[1:-1] for one in text)


def printable_lines(text: str) -> str:
    """Apply `printable` to each line of *text*. Keep the line breaks, and expand the tabs."""
    return "\n".join(printable(line.expandtabs()) for line in text.splitlines())


def counted(number: int, singular: str, plural: str | None = None) -> str:
    """Return *number* followed by the right form, such as "1 write was" or "2 writes were"."""
    plural = plural or singular + ("es" if singular.endswith("s") else "s")
    return f"{number:,} {singular if number == 1 else plural}"


def join_names(names: Sequence[str], word: str) -> str:
    """List *names* with commas, and with *word* before the last one."""
    return f" {word} ".join(filter(None, (", ".join(names[:-1]), *names[-1:])))
