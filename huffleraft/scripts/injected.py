"""The argument of the command `inject`: any event of the core, as JSON."""

from __future__ import annotations

import json

from huffleraft.core import Event, NodeId
from huffleraft.scripts.arguments import ScriptError, parse_number
from huffleraft.scripts.json_forms import MAX_INTEGER, FormError, Json, form_of


def parse_event(text: str) -> Event:
    """Return the event that *text* stands for, or raise `ScriptError`."""
    try:
        data = json.loads(
            text, parse_int=lambda word: parse_number(word[:20], "a number", 0, MAX_INTEGER)
        )
        json.dumps(data, ensure_ascii=False).encode()  # This refuses a lone surrogate.
        event: Event = form_of(Event).decode(data)
    except FormError as error:
        raise ScriptError(f"event{error.path} {error}") from None
    except (ValueError, RecursionError) as error:
        example = '{"type": "TimerExpired", "timer": "lease"}'
        raise ScriptError(f"the event must be JSON, such as {example}: {error}") from None
    return event


def inject_command(node: NodeId, event: Event) -> str:
    """Return the command that gives *event* to *node*."""
    return f"inject {node} {brief_json(form_of(Event).encode(event))}"


def brief_json(data: Json) -> str:
    """Return *data* on one line, without its empty fields."""
    return json.dumps(_without_empty_fields(data), ensure_ascii=False)


def _without_empty_fields(data: Json) -> Json:
    if isinstance(data, list):
        return [_without_empty_fields(one) for one in data]
    if isinstance(data, dict):
        return {name: _without_empty_fields(one) for name, one in data.items() if one}
    return data
