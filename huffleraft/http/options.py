"""What a request says beside its key and value: the query's options, and the session's stamp.

Whatever is not known is refused and not passed over: a misspelt `consistency` would otherwise
give another consistency than the one asked for, and nobody would be told.
"""

from __future__ import annotations

import math
import re
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import unquote_to_bytes

from huffleraft.consistency import Consistency, check_max_staleness, consistency_of
from huffleraft.errors import BadRequest, InvalidKey
from huffleraft.http.messages import Headers
from huffleraft.kv.queries import PAGE_KEYS, PAGE_KEYS_MAX
from huffleraft.machine.commands import SessionStamp
from huffleraft.machine.limits import INTEGER_MAX

TIMEOUT_MAX: Final = 300.0
"""Seconds a request may ask for."""

PAGE_OPTIONS: Final = frozenset(
    {"after", "consistency", "leader", "limit", "prefix", "timeout", "values"}
)

SESSION: Final = b"huffleraft-session"
SEQUENCE: Final = b"huffleraft-sequence"

_NOT_OBEYED: Final = {
    b"if-match": "only PUT and DELETE of /v1/kv/KEY obey If-Match",
    b"if-none-match": "only `If-None-Match: *` is obeyed, by PUT /v1/kv/KEY; use POST /v1/cas/KEY",
    b"content-range": "a value is written whole; send it without Content-Range",
}
"""Headers that would change what a write means, were they obeyed.

`If-Unmodified-Since` is ignored, since nothing here has a date (RFC 9110, 13.1.4).
"""


@dataclass(frozen=True, slots=True)
class Options:
    """What the query asks for."""

    timeout: float | None = None
    """Seconds; None where it names none."""
    consistency: Consistency = "linearizable"
    max_staleness: float | None = None
    """Seconds that a stale answer may be old."""
    forward: bool | None = None
    """Whether a node that does not lead hands the operation to the leader, or says who leads; None
    where the node's own setting decides."""
    hash: bool = False
    hash_index: int | None = None
    """At which index the hash is to stand; None for wherever the node does."""
    force: bool = False
    noleader: bool = False
    offset: int = 0
    sha256: bytes = b""
    # A page of keys.
    prefix: str = ""
    after: str = ""
    limit: int = PAGE_KEYS
    values: bool = False
    # A watch.
    key: str = ""
    watch_after: int | None = None
    """The index behind which changes are wanted; None for those to come."""
    # Waiting for a lock.
    lease: int = 0


_NONE: Final = Options()


def options_of(query: bytes, known: Collection[str]) -> Options:
    """The options in *query*, of which this route knows *known*.  Raises BadRequest."""
    if not query:
        return _NONE
    chosen: dict[str, str] = {}
    for pair in query.split(b"&"):
        if not pair:
            continue
        name, _mark, value = pair.decode("ascii").partition("=")
        if name not in known:
            raise BadRequest(
                f"there is no option {name[:40]!r} here; "
                + (f"{' and '.join(sorted(known))} are known" if known else "there are none")
            )
        if name in chosen:
            raise BadRequest(f"the option {name} is given twice; give it once")
        chosen[name] = value
    consistency = _consistency(chosen["consistency"]) if "consistency" in chosen else "linearizable"
    return Options(
        timeout=_seconds(chosen["timeout"]) if "timeout" in chosen else None,
        consistency=consistency,
        max_staleness=_max_staleness(
            chosen["max_staleness"], consistency if "consistency" in known else "stale"
        )
        if "max_staleness" in chosen
        else None,
        forward=_one_of(chosen, "leader", no="redirect", yes="forward")
        if "leader" in chosen
        else None,
        hash=_one_of(chosen, "hash", no="false", yes="true"),
        hash_index=_whole(chosen["hash_index"], "hash_index") if "hash_index" in chosen else None,
        force=_one_of(chosen, "force", no="false", yes="true"),
        noleader=_one_of(chosen, "noleader", no="false", yes="true"),
        offset=_whole(chosen.get("offset", "0"), "offset"),
        sha256=_digest(chosen.get("sha256", "")),
        prefix=_text(chosen, "prefix"),
        after=_text(chosen, "after"),
        key=_text(chosen, "key"),
        watch_after=_whole(chosen["after_index"], "after_index")
        if "after_index" in chosen
        else None,
        lease=_number(chosen["lease"].encode(), "lease", None) if "lease" in chosen else 0,
        limit=_limit(chosen["limit"]) if "limit" in chosen else PAGE_KEYS,
        values=_one_of(chosen, "values", no="false", yes="true"),
    )


def options_of_write(scope: Mapping[str, Any], *more: str) -> Options:
    """The options of a write to anything but a key; of *more* than the usual ones.

    Raises BadRequest, also for a condition that would not be kept.
    """
    require_unconditional(scope["headers"])
    return options_of(scope["query_string"], ("leader", "timeout", *more))


def _text(chosen: dict[str, str], name: str) -> str:
    """A key or the beginning of one; percent-decoded once, so that a plus sign is one."""
    raw = chosen.get(name, "").encode()
    return _decoded(raw) if raw else ""


def _limit(text: str) -> int:
    limit = int(text) if re.fullmatch("[0-9]{1,9}", text) else 0
    if not 1 <= limit <= PAGE_KEYS_MAX:
        raise BadRequest(
            f"the limit is {text[:40]!r}; a number of keys from 1 to {PAGE_KEYS_MAX} is expected"
        )
    return limit


def _whole(text: str, name: str) -> int:
    if not re.fullmatch("[0-9]{1,18}", text):
        raise BadRequest(f"{name} is {text[:40]!r}; a whole number is expected")
    return int(text)


def _digest(text: str) -> bytes:
    if not re.fullmatch("([0-9a-f]{64})?", text):
        raise BadRequest(f"sha256 is {text[:80]!r}; 64 hexadecimal digits are expected")
    return bytes.fromhex(text)


def _seconds(text: str) -> float:
    try:
        seconds = float(text)
    except ValueError:
        seconds = math.nan
    if not 0 < seconds <= TIMEOUT_MAX:
        raise BadRequest(
            f"the timeout is {text[:40]!r}; a number of seconds above 0, at most "
            f"{TIMEOUT_MAX:g}, is expected, as in timeout=0.6"
        )
    return seconds


def _consistency(word: str) -> Consistency:
    try:
        return consistency_of(word)
    except ValueError as error:
        raise BadRequest(str(error)) from None


def _max_staleness(text: str, consistency: Consistency) -> float:
    try:
        seconds = float(text)
        check_max_staleness(seconds, consistency)
    except ValueError as error:
        raise BadRequest(str(error)) from None
    return seconds


def _one_of(chosen: dict[str, str], name: str, *, no: str, yes: str) -> bool:
    value = chosen.get(name, no)
    if value not in (no, yes):
        raise BadRequest(f"{name} is {value[:40]!r}; {no} or {yes} is expected")
    return value == yes


_BAD_ESCAPE: Final = re.compile(rb"%(?![0-9A-Fa-f]{2})")


def key_of(raw: bytes) -> str:
    """The key in *raw*, percent-decoded once: slashes, dots and `%2F` are data.

    Raises InvalidKey; a key's length is for the store to judge.
    """
    key = _decoded(raw)
    if not key:
        raise InvalidKey("it is empty; name one after the last slash of the route")
    return key


def _decoded(raw: bytes) -> str:
    """The text in *raw*, percent-decoded once.  Raises InvalidKey."""
    raw = raw.replace(b"%2F", b"/")  # most keys have no other escape, and need no more than this
    if b"%" in raw:
        if _BAD_ESCAPE.search(raw):
            raise InvalidKey(
                "it has a percent sign that two hexadecimal digits do not follow; write it %25"
            )
        raw = unquote_to_bytes(raw)
    try:
        return raw.decode()
    except UnicodeDecodeError:
        raise InvalidKey("it is no UTF-8; percent-encode the bytes of UTF-8 text") from None


def require_unconditional(headers: Headers) -> None:
    """Raise BadRequest for what would make a write conditional or partial: it is not obeyed."""
    for name, _ in headers:
        if name in _NOT_OBEYED:
            raise BadRequest(_NOT_OBEYED[name])


def stamp_of(headers: Headers) -> SessionStamp | None:
    """The session under which a write is made, if one is named.

    Raises BadRequest, also for a condition that would not be kept.
    """
    session = sequence = None
    for name, value in headers:
        if name == SESSION:
            session = _number(value, "Huffleraft-Session", session)
        elif name == SEQUENCE:
            sequence = _number(value, "Huffleraft-Sequence", sequence)
        elif name in _NOT_OBEYED:
            raise BadRequest(_NOT_OBEYED[name])
    if session is None and sequence is None:
        return None
    if session is None or sequence is None:
        raise BadRequest("Huffleraft-Session and Huffleraft-Sequence belong together; send both")
    return SessionStamp(session, sequence)


def _number(value: bytes, name: str, given: int | None) -> int:
    if given is not None:
        raise BadRequest(f"{name} is given twice; give it once")
    number = int(value) if value.isdigit() and len(value) <= 19 else 0
    if not 1 <= number <= INTEGER_MAX:
        raise BadRequest(f"{name} is {value[:40]!r}; a whole number from 1 on is expected")
    return number
