"""An exception during the parsing of a response is not mistaken for an invalid response."""

import signal

import pytest

from huffleraft.client.exchange import Exchange
from huffleraft.client.messages import Request


class Interrupted(Exchange):
    """Ctrl-C is pressed just as the parser hands over a header."""

    def on_header(self, name, value):
        signal.default_int_handler(signal.SIGINT, None)


def test_ctrl_c_in_the_middle_of_a_response_reaches_the_caller() -> None:
    exchange = Interrupted("127.0.0.1:1")
    with pytest.raises(KeyboardInterrupt):
        exchange.feed(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")
    assert not exchange.is_reusable


def test_a_term_with_thousands_of_digits_is_ignored() -> None:
    exchange = Exchange("127.0.0.1:1")
    exchange.encode([Request("GET", "/v1/status")])
    head = b"HTTP/1.1 204 No Content\r\nHuffleraft-Node: n1\r\nHuffleraft-Term: %b\r\n\r\n"
    (response,) = exchange.feed(head % (b"9" * 5_000))
    assert response.attempt.term is None
