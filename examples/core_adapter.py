"""The adapter that lets `huffleraft compare` drive huffleraft's own core.

    huffleraft compare -- python examples/core_adapter.py

Your port needs the same three parts: a loop, a decoder for requests, and an encoder for effects.
The protocol is described in docs/learn/compare-protocol.md.
"""

import base64
import json
import sys
from dataclasses import fields, is_dataclass
from enum import Enum
from functools import cache
from types import UnionType
from typing import Any, get_args, get_origin, get_type_hints

from huffleraft import core

types_of = cache(get_type_hints)


def main() -> None:
    """Answer each request with one line of effects."""
    servers: dict[str, core.Server] = {}
    for line in sys.stdin.buffer:
        request = json.loads(line)
        name = request["server"]
        if request["type"] == "Step":
            servers[name], effects = core.step(servers[name], decode(core.Event, request["event"]))
        elif request["version"] == 1:
            servers[name], effects = core.recover(**arguments(core.recover, request | {"id": name}))
        else:
            sys.exit(f"this adapter knows version 1 of the protocol, not {request['version']}")
        print(json.dumps({"effects": encode(effects)}), flush=True)


def arguments(function: Any, data: Any) -> dict[str, Any]:
    """Decode the fields of *data* that are parameters of *function*."""
    parameters = types_of(function).items()
    return {name: decode(kind, data[name]) for name, kind in parameters if name != "return"}


def decode(kind: Any, data: Any) -> Any:
    """Return the value of the type *kind* that *data* stands for."""
    if data is None or kind in (int, bool, str):
        return data
    if kind is bytes:
        return base64.b64decode(data)
    if isinstance(kind, UnionType):
        if not (isinstance(data, dict) and "type" in data):
            return decode(get_args(kind)[0], data)  # an optional value
        if data["type"] == "Command":
            return decode(bytes, data["value"])
        return decode(getattr(core, data["type"]), data)
    if get_origin(kind) is tuple:
        first, second = get_args(kind)
        if isinstance(data, dict):  # a pair
            return decode(first, data["key"]), decode(second, data["value"])
        return tuple(decode(first, item) for item in data)
    return kind(**arguments(kind, data)) if is_dataclass(kind) else kind(data)


def encode(value: Any) -> Any:
    """Return *value* as JSON. Only some objects need a "type", but all may have one."""
    if isinstance(value, tuple):
        return [
            {"key": item[0], "value": item[1]} if isinstance(item, tuple) else encode(item)
            for item in value
        ]
    if isinstance(value, bytes):
        return {"type": "Command", "value": base64.b64encode(value).decode()}
    if isinstance(value, Enum):
        return value.value
    if is_dataclass(value):
        parts = {field.name: encode(getattr(value, field.name)) for field in fields(value)}
        return {"type": type(value).__name__, **parts}
    return value


if __name__ == "__main__":
    main()
