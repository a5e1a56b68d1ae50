"""Parse JSON, rejecting ambiguous input such as duplicate fields.

`decode_json` parses one value and explains what is wrong with it. `decode_json_lines` is many times
faster, but it handles only well-formed lines.
"""

import json
from typing import Final

import msgspec

from jepsen_lite.support.values import show

DIGITS_MAX: Final = 4_300
"""The maximum number of digits in an integer. Python and msgspec have the same limit."""


def decode_json(text: str, at: int) -> tuple[object, int]:
    """Parse the JSON value at offset *at* of *text*. Return the value and its end offset.

    Raise JSONDecodeError if the value is malformed or incomplete, and ValueError if it has a
    duplicate field or an integer that is too long.
    """
    return _DECODER.raw_decode(text, at)


def decode_json_lines(lines: list[str]) -> list[object]:
    """Parse one JSON value from each of *lines*. Raise ValueError if that is not possible."""
    values = list(map(_FAST_DECODER.decode, lines))
    # msgspec silently keeps the last of two fields that have the same name. Each field has a colon,
    # so the values then have fewer colons than the text, which may also write one as an escape.
    text = "".join(lines)
    colons = text.count(":")
    if set(map(type, values)) == {dict} and sum(map(len, values)) == colons:
        return values
    if msgspec.json.encode(values).count(b":") != colons or "\\u003" in text:
        raise ValueError("a field may appear twice")
    return values


def distinct(pairs: list[tuple[str, object]]) -> dict[str, object]:
    """Build a dict from *pairs*. Raise ValueError if a field name occurs twice."""
    record = dict(pairs)
    if len(record) < len(pairs):
        names = [name for name, _ in pairs]
        twice = next(name for name in names if names.count(name) > 1)
        raise ValueError(f"the field {show(twice)} appears twice")
    return record


def integer(digits: str) -> int:
    """Parse an integer. Raise ValueError if it is too long."""
    if len(digits) > DIGITS_MAX:
        raise ValueError(f"an integer has more than {DIGITS_MAX} digits")
    return int(digits)


def fraction(digits: str) -> int | float:
    """Parse a float. Return it as an int if it is a whole number of magnitude at most 2**53.

    Some tools, such as spreadsheets, write every number as a float, so 1.0 has to mean 1.
    """
    number = float(digits)
    return int(number) if number.is_integer() and abs(number) <= 1 << 53 else number


def _constant(name: str) -> object:
    """Return the list `[name]` for a JSON constant such as NaN or Infinity.

    A list is not a valid register value, so validation later rejects any event that reads or writes
    such a constant.
    """
    return [name]


_DECODER: Final = json.JSONDecoder(
    object_pairs_hook=distinct,
    parse_int=integer,
    parse_float=fraction,
    parse_constant=_constant,
)
_FAST_DECODER: Final = msgspec.json.Decoder(float_hook=fraction)
