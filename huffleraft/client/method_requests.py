"""Calls of the methods that a cluster replicates; the same for both clients."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

import msgspec

from huffleraft.client.messages import Request, key_path
from huffleraft.client.retries import Operation, Steps
from huffleraft.client.state import ClientState
from huffleraft.errors import BadRequest, MethodRaised
from huffleraft.machine.class_json import encode_json
from huffleraft.machine.methods import Method

_CALL: Final = "/v1/call/"


class _Raised(msgspec.Struct, frozen=True):
    error: str
    message: str = ""


_RAISED: Final = msgspec.json.Decoder(_Raised)


def call(
    state: ClientState,
    method: Callable[..., Any] | str,
    arguments: Sequence[Any],
    named: Mapping[str, Any],
) -> Steps[Any]:
    """Call *method*, which is one of the replicated class, or the name of one."""
    known = None if isinstance(method, str) else Method(method)
    name = method if isinstance(method, str) else method.__name__
    if known is None and arguments and named:
        raise TypeError(f"{name} is a name alone: give its arguments in order, or all by name")
    # Defaults are left to the node, whose version of the class may not have those parameters yet.
    given = (named or arguments) if known is None else known.given(arguments, named)
    try:
        body = encode_json(given)
    except ValueError as error:
        raise BadRequest(f"an argument of {name} cannot be sent: {error}") from None
    operation = Operation(f"call {name}", state)
    request = Request("POST", key_path(_CALL, name), body=body)
    if known is not None and not known.is_command:
        response = yield from operation.read(request, ("method-raised",))
    else:
        response = yield from operation.write(request, ("method-raised",))
    if response.attempt.code is not None:
        raised = operation.document(response, _RAISED)
        raise MethodRaised(name, raised.error, raised.message)
    decode = msgspec.json.decode if known is None else known.result_in_json
    return operation.decoded(response, lambda answer: decode(answer.body))
