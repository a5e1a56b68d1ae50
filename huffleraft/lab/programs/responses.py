"""Decode a program's response, and pass its effects to the host."""

from __future__ import annotations

import re
from typing import Final, TypeAlias

import msgspec
from msgspec import Raw, Struct

from huffleraft.lab.interface import Entry, Host, Saved, Snapshot
from huffleraft.lab.programs.process import LINE_MAX
from huffleraft.lab.programs.values import decode
from huffleraft.lab.rules import Broken, Rule

VERSION: Final = 1


class _Effect(Struct, tag_field="effect", kw_only=True):
    stack: str | None = None


class _Send(_Effect, tag="send"):
    to: int
    message: Raw


class _SetTimer(_Effect, tag="set_timer"):
    timer: str
    milliseconds: float


class _CancelTimer(_Effect, tag="cancel_timer"):
    timer: str


class _Save(_Effect, tag="save"):
    saved: Raw


class _Apply(_Effect, tag="apply"):
    entry: Raw


class _Restore(_Effect, tag="restore"):
    snapshot: Raw


class _Reply(_Effect, tag="reply"):
    command: str


class _ServeRead(_Effect, tag="serve_read"):
    read: int


class _UseVoters(_Effect, tag="use_voters"):
    voters: list[int] | None = None
    old_voters: list[int] | None = None


Call: TypeAlias = (
    _Send | _SetTimer | _CancelTimer | _Save | _Apply | _Restore | _Reply | _ServeRead | _UseVoters
)


class Response(Struct, forbid_unknown_fields=True):
    """What a program says to one event."""

    id: int
    effects: list[Call] | None = None
    accepted: bool | None = None
    protocol: int | None = None
    error: str | None = None
    stack: str | None = None


_DECODER: Final = msgspec.json.Decoder(Response, strict=False)  # so that 1.0 is an integer
_START: Final = re.compile(r"""\{\s*["'](?:id|effects|accepted|protocol|error)\b""", re.IGNORECASE)


def decode_response(line: bytes, number: int, event: str) -> Response:
    """Decode the response to the *event* with the id *number*, or raise `Broken`."""
    try:
        response = _DECODER.decode(line.removeprefix(b"\xef\xbb\xbf"))
    except (msgspec.DecodeError, UnicodeError, RecursionError) as error:
        raise _undecodable(line, error) from None
    if response.id != number:
        raise _malformed(line, f"its id must be {number}, and each event gets only one response")
    if response.error is not None:
        return response
    if event == "hello" and response.protocol != VERSION:
        raise _malformed(line, f'these labs need "protocol": {VERSION} in the response to hello')
    if response.accepted is None and event in {"command", "read", "change"}:
        raise _malformed(line, f'the response to a {event} needs "accepted", true or false')
    return response


def _undecodable(line: bytes, error: Exception) -> Broken:
    text = line[:1000].decode(errors="replace").strip()
    start = _START.search(text)
    if start and start.start() == 0:
        is_cut = len(line) >= LINE_MAX
        return _malformed(line, f"it is over {LINE_MAX >> 20} MiB" if is_cut else str(error))
    printed = text[: start.start()] if start else text  # It may have had no line break.
    doubt = " If it is meant as a response, it is a malformed line." * text.startswith(("{", "["))
    return Broken(
        Rule.PROTOCOL,
        f"Your program printed {printed[:200]!r} on stdout, which is only for its responses to the "
        f"labs. Print to stderr instead, and the diagram will show it.{doubt}",
    )


def _malformed(line: bytes, why: str) -> Broken:
    position = re.search(r"\(byte (\d+)\)", why)
    start = max(0, int(position[1]) - 200) if position else 0
    shown = line[start : start + 300].decode(errors="replace").strip()
    shown = "... " * bool(start) + shown + " ..." * (len(line) > start + 300)
    return Broken(Rule.PROTOCOL, f"Your program wrote a malformed line: {why}. It was {shown!r}.")


def call_host(host: Host, call: Call) -> None:
    """Make the *call* that a program has asked for. Raise `ValueError` for a wrong argument."""
    match call:
        case _Send():
            host.send(call.to, decode(object, bytes(call.message)))
        case _SetTimer():
            host.set_timer(call.timer, call.milliseconds)
        case _Save():
            host.save(decode(Saved, bytes(call.saved)))
        case _Apply():
            host.apply(decode(Entry, bytes(call.entry)))
        case _CancelTimer():
            host.cancel_timer(call.timer)
        case _Restore():
            host.restore(decode(Snapshot, bytes(call.snapshot)))
        case _Reply():
            host.reply(call.command)
        case _ServeRead():
            host.serve_read(call.read)
        case _UseVoters():
            host.use_voters(call.voters or (), call.old_voters or ())
