"""What is asked of one node about itself; the same for both clients."""

from __future__ import annotations

from typing import Final

import msgspec

from huffleraft.client.messages import Request
from huffleraft.client.outcomes import OperationFailed, TakenSnapshot
from huffleraft.client.retries import Operation, Steps
from huffleraft.client.state import ClientState


class _TakenSnapshot(msgspec.Struct, frozen=True):
    index: int
    first_index: int
    bytes_before: int | None
    bytes_after: int | None


_TAKEN: Final = msgspec.json.Decoder(_TakenSnapshot)


def take_snapshot(state: ClientState) -> Steps[TakenSnapshot]:
    """Have the node that is asked take one; it changes no key, and may be taken again."""
    operation = Operation("snapshot", state)
    request = Request("POST", "/v1/snapshot", timed=False)
    response = yield from operation.read(request, ("storage-full", "state-not-saved"), pace="slow")
    if response.attempt.code is not None:  # somebody has to make room first
        raise OperationFailed("snapshot", operation.attempts, definite=True)
    taken = operation.document(response, _TAKEN)
    return TakenSnapshot(**msgspec.structs.asdict(taken), attempts=operation.attempts)


def log_level(state: ClientState, level: str) -> Steps[None]:
    """Have the node that is asked log lines from *level* on."""
    body = msgspec.json.encode({"level": level})
    request = Request("PUT", "/v1/log-level", body=body, timed=False)
    yield from Operation(f"log level {level}", state).change_members(request)
