"""Parses a request's query options, its key and its session headers.

An unknown option is rejected rather than ignored. Otherwise a misspelled `consistency` would
silently give the client a different guarantee from the one it asked for.
"""

from __future__ import annotations

import math
import re
from collections.abc import Callable
from dataclasses import dataclass
from functools import lru_cache, partial
from typing import Any, Final, Generic, TypeVar
from urllib.parse import unquote_to_bytes

import msgspec

from huffleraft.errors import BadRequest, InvalidKey
from huffleraft.node.consistency import Consistency, check_max_staleness
from huffleraft.node.http.messages import Headers
from huffleraft.node.machine.commands import SessionStamp
from huffleraft.node.machine.limits import INTEGER_MAX

T = TypeVar("T")

TIMEOUT_MAX: Final = 300.0
"""The longest timeout that a request may ask for, in seconds."""

SESSION: Final = b"huffleraft-session"
SEQUENCE: Final = b"huffleraft-sequence"

_UNSUPPORTED: Final = {
    b"if-match": "only PUT and DELETE of /v1/kv/KEY support If-Match",
    b"if-none-match": "the only write that supports If-None-Match is PUT /v1/kv/KEY, and only with "
    "`*`; use POST /v1/cas/KEY",
    b"content-range": "a value cannot be written in parts; send all of it without Content-Range",
}
"""Headers that are rejected on a write, because ignoring them would change the write's meaning.

`If-Unmodified-Since` is not listed. It is safe to ignore, because keys have no modification date
(RFC 9110, 13.1.4).
"""

_BAD_ESCAPE: Final = re.compile(rb"%(?![0-9A-Fa-f]{2})")


@dataclass(frozen=True, eq=False)
class Option(Generic[T]):
    """A query option. List it in a route's `parameters`, and read it with `Call.option`.

    `flag_option`, `number_option` and `text_option` create the usual kinds.
    """

    name: str
    parse: Callable[[str, str], T]
    """Takes the option's text and name, and returns its value. Raises BadRequest or ValueError."""
    default: T
    schema: dict[str, Any]
    """The JSON schema of the values that `parse` accepts, for the OpenAPI document."""
    description: str
    required: bool = False
    """Whether OpenAPI lists the option as required. Enforcing this is up to the handler."""


def flag_option(name: str, description: str) -> Option[bool]:
    """Declare an option that is `true` or `false`, and is false by default."""
    return Option(name, parse_flag, False, {"type": "boolean", "default": False}, description)


def number_option(
    name: str, description: str, default: T, bounds: tuple[int, int] | None = None
) -> Option[int | T]:
    """Declare an option that is a whole number.

    *default* is a number or None. *bounds* holds the lowest and the highest valid value.
    """
    schema: dict[str, Any] = {"type": "integer", "minimum": 0}
    if bounds:
        schema["minimum"], schema["maximum"] = bounds
    if default is not None:
        schema["default"] = default
    return Option(name, partial(_parse_whole, bounds), default, schema, description)


def text_option(name: str, description: str, **schema: object) -> Option[str]:
    """Declare an option that is percent-encoded text, and is empty by default.

    *schema* adds keywords to the option's JSON schema. The parser does not enforce them.
    """
    return Option(name, _parse_text, "", {"type": "string", **schema}, description)


class KnownOptions(dict[str, Option[Any]]):
    """A route's options, keyed by name. It is hashable so that `parse_options` can be cached."""

    __hash__ = object.__hash__  # type: ignore[assignment]


class Options(msgspec.Struct, frozen=True):
    """The query options of a request.

    If several routes accept an option, this class has a field for that option.
    """

    given: dict[str, Any] = {}
    """The value of every option in the request, by name."""
    timeout: float | None = None
    consistency: Consistency = "linearizable"
    max_staleness: float | None = None
    forward: bool | None = None
    """True for `leader=forward`, False for `leader=redirect`, None to use the node's setting."""
    prefix: str = ""


@lru_cache(64)  # clients repeat the same few queries
def parse_options(query: bytes, known: KnownOptions) -> Options:
    """Parse *query*. Raises BadRequest for an invalid value or an option that is not in *known*."""
    given: dict[str, Any] = {}
    try:
        for pair in filter(None, query.split(b"&")):
            name, _, text = pair.decode("ascii").partition("=")
            if name not in known:
                accepted = ", ".join(sorted(known)) or "none"
                raise BadRequest(f"unknown option {name[:40]!r}; this route accepts {accepted}")
            if name in given:
                raise BadRequest(f"the option {name} is given twice; give it once")
            given[name] = known[name].parse(text, name)
        options = Options(
            given,
            timeout=given.get("timeout"),
            consistency=given.get("consistency", "linearizable"),
            max_staleness=given.get("max_staleness"),
            forward=given.get("leader"),
            prefix=given.get("prefix", ""),
        )
        if options.max_staleness is not None:
            consistency = options.consistency if "consistency" in known else "stale"
            check_max_staleness(options.max_staleness, consistency)
    except ValueError as error:
        raise BadRequest(str(error)) from None
    return options


def parse_timeout(text: str, name: str) -> float:
    """Parse the option *name* as a timeout in seconds, or raise BadRequest."""
    try:
        seconds = float(text)
    except ValueError:
        seconds = math.nan
    if not 0 < seconds <= TIMEOUT_MAX:
        raise BadRequest(
            f"{name} is {text[:40]!r}; expected more than 0 and at most {TIMEOUT_MAX:g} seconds, "
            "as in timeout=0.6"
        )
    return seconds


def parse_flag(text: str, name: str, no: str = "false", yes: str = "true") -> bool:
    """Return True if *text* is *yes* and False if it is *no*. Otherwise raise BadRequest."""
    if text not in (no, yes):
        raise BadRequest(f"{name} is {text[:40]!r}; expected {no} or {yes}")
    return text == yes


def _parse_whole(bounds: tuple[int, int] | None, text: str, name: str) -> int:
    lowest, highest = bounds or (0, INTEGER_MAX)
    if not (re.fullmatch("[0-9]{1,18}", text) and lowest <= int(text) <= highest):
        expected = f"a number from {lowest} to {highest}" if bounds else "a whole number"
        raise BadRequest(f"{name} is {text[:40]!r}; expected {expected}")
    return int(text)


def _parse_text(text: str, _: str) -> str:
    return _unquote(text.encode())


def parse_key(raw: bytes) -> str:
    """Percent-decode *raw* once, and return the key. Slashes and dots have no special meaning.

    Raises InvalidKey if the key is empty or is not encoded correctly. The store checks the key's
    length later.
    """
    key = _unquote(raw)
    if not key:
        raise InvalidKey("it is empty; put a key after the last slash of the route")
    return key


def _unquote(raw: bytes) -> str:
    """Percent-decode *raw* once, leaving plus signs alone. Raises InvalidKey."""
    raw = raw.replace(b"%2F", b"/")  # a fast path: most keys have no escapes except for slashes
    if b"%" in raw:
        if _BAD_ESCAPE.search(raw):
            raise InvalidKey(
                "it has a percent sign that is not followed by two hexadecimal digits; write a "
                "literal percent sign as %25"
            )
        raw = unquote_to_bytes(raw)
    try:
        return raw.decode()
    except UnicodeDecodeError:
        raise InvalidKey("it is not valid UTF-8; percent-encode the key's UTF-8 bytes") from None


def require_unconditional(headers: Headers) -> None:
    """Raise BadRequest if a header would make a write conditional or partial."""
    for name, _ in headers:
        if name in _UNSUPPORTED:
            raise BadRequest(_UNSUPPORTED[name])


def parse_session(headers: Headers) -> SessionStamp | None:
    """Return a write's session and sequence number, or None if it has no session.

    Raises BadRequest if the session headers are invalid, or if another header would make the write
    conditional or partial.
    """
    session = sequence = None
    for name, value in headers:
        if name == SESSION:
            session = parse_positive(value, "Huffleraft-Session", session)
        elif name == SEQUENCE:
            sequence = parse_positive(value, "Huffleraft-Sequence", sequence)
        elif name in _UNSUPPORTED:
            raise BadRequest(_UNSUPPORTED[name])
    if session is None and sequence is None:
        return None
    if session is None or sequence is None:
        raise BadRequest("Huffleraft-Session and Huffleraft-Sequence must be sent together")
    return SessionStamp(session, sequence)


def parse_positive(value: bytes, name: str, earlier: int | None = None) -> int:
    """Parse *value* as a positive integer, or raise BadRequest.

    *name* identifies the value in error messages. If the request has already given a value for
    *name*, pass that value as *earlier*. This function then rejects the duplicate with BadRequest.
    """
    if earlier is not None:
        raise BadRequest(f"{name} is given twice; give it once")
    number = int(value) if value.isdigit() and len(value) <= 19 else 0
    if not 1 <= number <= INTEGER_MAX:
        shown = value[:40].decode(errors="replace")
        raise BadRequest(f"{name} is {shown!r}; expected a positive integer")
    return number
