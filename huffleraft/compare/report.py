"""Explains a difference: the server, the event, both lists of effects, and the core's functions."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from types import FrameType
from typing import Final

from huffleraft.compare.calls import Call, Difference, call_core, needs_policies
from huffleraft.compare.protocol import Request, Step, first_difference
from huffleraft.core import Effect, Server
from huffleraft.notation import render_event, render_server
from huffleraft.scripts.injected import brief_json
from huffleraft.scripts.json_forms import FormError, Json, form_of

_VALUE_FILES: Final = ("types.py", "queue.py", "state.py")
"""The files whose functions only copy or read values."""

_DISPATCHERS: Final = ("call_core", "_handle", "_dispatch", "_expire")
"""The last function that one of these calls is the handler."""

_WIDTH: Final = 600
"""A longer request or effect is cut off."""


def explain(difference: Difference) -> list[str]:
    """Return the lines that describe the step of *difference*."""
    call, request = difference.call, difference.call.request
    event = render_event(request.event, request.server) if isinstance(request, Step) else "a start"
    lines = [
        f"Server:  {render_server(call.server)}",
        f"Event:   {event}",
        f"Request: {_cut(form_of(Request).encode(request))}",
        "",
        *_listed("The core's effects:", map(form_of(Effect).encode, call.effects)),
    ]
    if difference.effects is not None:
        lines += _listed("The port's effects:", map(_decoded, difference.effects))
    lines += ["", f"First difference: {difference.sentence}", ""]
    if needs_policies(call):
        lines.append("The policies decide this step: the rules alone would have other effects.")
    handler, functions = _trace(call)
    lines.append(f"The core's handler: {handler}")
    lines.append("All of its functions that ran in this step, in the order of their first calls:")
    return lines + [f"  {file}: {', '.join(names)}" for file, names in functions.items()]


def compare_step(ask: Request, theirs: Json, server: Server, ours: tuple[Effect, ...]) -> list[str]:
    """Explain how a port's recorded effects differ from *ours*. If they do not, return no lines."""
    sentence, listed = first_difference(ours, theirs), theirs if isinstance(theirs, list) else None
    return explain(Difference(Call(server, ask, ours), listed, sentence)) if sentence else []


def _listed(title: str, effects: Iterable[Json]) -> list[str]:
    return [title, *([f"  [{at}] {_cut(one)}" for at, one in enumerate(effects)] or ["  none"])]


def _decoded(effect: Json) -> Json:
    """Return *effect* as the core would write it. If it is malformed, only put its type first."""
    try:
        return form_of(Effect).encode(form_of(Effect).decode(effect))
    except FormError:
        return {"type": None, **effect} if isinstance(effect, dict) else effect


def _cut(data: Json) -> str:
    text = brief_json(data)
    return text if len(text) <= _WIDTH else f"{text[:_WIDTH]}..."


def _trace(call: Call) -> tuple[str | None, dict[str, list[str]]]:
    """Repeat *call*. Return its handler, and the functions that it runs in each file."""
    handler, found = None, dict[str, list[str]]()

    def note(frame: FrameType, event: str, _: object) -> None:
        nonlocal handler
        module, name = frame.f_globals.get("__name__", ""), frame.f_code.co_qualname
        file = module.removeprefix("huffleraft.core.").replace(".", "/") + ".py"
        if event != "call" or not module.startswith("huffleraft.core.") or file in _VALUE_FILES:
            return
        if "<" in name or "__" in name or name in found.get(file, ()):
            return
        found.setdefault(file, []).append(name)
        if frame.f_back and frame.f_back.f_code.co_name in _DISPATCHERS:
            handler = f"{name} in {file}"

    previous = sys.getprofile()
    sys.setprofile(note)
    try:
        call_core(call.server, call.request)
    finally:
        sys.setprofile(previous)
    return handler, found
