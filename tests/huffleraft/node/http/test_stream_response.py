"""A client that disconnects in the middle of a stream does not cause an internal error."""

from types import SimpleNamespace

import anyio
import pytest

from huffleraft.node.http.messages import Piece
from huffleraft.node.http.server.stream_response import send_pieces

pytestmark = pytest.mark.anyio


@pytest.mark.parametrize("sends_before_reset", [0, 1, 2])
async def test_a_reset_during_a_send_ends_the_stream_quietly(sends_before_reset):
    sent = []

    async def send(data):
        if len(sent) == sends_before_reset:
            raise anyio.BrokenResourceError
        sent.append(data)

    async def pieces():
        while True:
            yield Piece(0, bytes)

    stream = SimpleNamespace(send=send, receive=lambda _: anyio.sleep_forever())

    await send_pieces(stream, b"head", pieces(), send)

    assert len(sent) == sends_before_reset
