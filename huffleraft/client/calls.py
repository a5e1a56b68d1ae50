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
        if known is None and args and kwargs:
            raise TypeError(f"to call {name} by name, do not mix positional and keyword arguments")
        # If the caller omitted trailing arguments, let the node fill in their defaults. The node
        # may be running an older version of the class, which lacks those parameters.
        given = () if known is None else known.given(args, kwargs)
        try:
            body = encode_json((kwargs or args) if known is None else given, as_argument=True)
            if known is not None:
                known.require_json_keeps(given, body)
        except (ValueError, ValueChanged) as error:
            raise BadRequest(f"an argument of {name} cannot be sent: {error}") from None
        headers = {} if known is None else {"Accept": wire.PACKED}
        self.request = Request("POST", key_path(wire.CALL, name), body=body, headers=headers)

    def result(self, response: Response) -> Any:
        """Decode the result in a successful *response*."""
        if self._known is None:
            return msgspec.json.decode(response.body)
        if response.headers.get("content-type") == wire.PACKED:
            return self._known.result(response.body)
        return self._known.result_in_json(response.body)  # A node of 0.12.0 ignores `Accept`.
