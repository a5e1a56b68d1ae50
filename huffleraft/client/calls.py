"""The request for a call of a replicated class's method, and its result."""

from __future__ import annotations

from collections.abc import Callable
from functools import lru_cache
from typing import Any, Final

import msgspec

from huffleraft.client.messages import Request, Response, key_path
from huffleraft.errors import BadRequest
from huffleraft.node import wire
from huffleraft.node.classes.methods import Method
from huffleraft.node.classes.values.arrival import ValueChanged
from huffleraft.node.classes.values.json import encode_json

_inspect: Final = lru_cache(maxsize=256)(Method)


class MethodCall:
    """A call of *method*, or of the method with that name. Raises TypeError and BadRequest."""

    def __init__(
        self, method: Callable[..., Any] | str, args: tuple[Any, ...], kwargs: dict[str, Any]
    ) -> None:
        self._known = known = None if isinstance(method, str) else _inspect(method)
        self.name = name = method if isinstance(method, str) else method.__name__
        self.is_query = known is not None and not known.is_command
        if known is not None:
            body, headers = known.to_json(args, kwargs), {"Accept": wire.PACKED}
        elif args and kwargs:
            raise TypeError(f"to call {name} by name, do not mix positional and keyword arguments")
        else:
            try:
                body, headers = encode_json(kwargs or args, as_argument=True), {}
            except (ValueError, ValueChanged) as error:
                raise BadRequest(f"an argument of {name} cannot be sent: {error}") from None
        self.request = Request("POST", key_path(wire.CALL, name), body=body, headers=headers)

    def result(self, response: Response) -> Any:
        """Decode the result in a successful *response*. Raises ValueError for another format."""
        if self._known is None:
            return msgspec.json.decode(response.body)
        if response.headers.get("content-type") != wire.PACKED:
            raise ValueError(f"it is not {wire.PACKED}, which a node sends from 0.13.0 on")
        return self._known.result(response.body)
