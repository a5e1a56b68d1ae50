"""The proxy counts the errors that a server has sent since it last served a request."""

import pytest

from jepsen_lite.machine.proxy.error_responses import ErrorResponses

UNAVAILABLE = b"HTTP/1.1 503 Service Unavailable\r\n\r\n"


@pytest.mark.parametrize(
    "chunks, expected",
    [
        ([UNAVAILABLE, b"a body", b"HTTP/1.1 100 Continue\r\n\r\n", b"HTTP/1.0 429 Slow\r\n"], 2),
        ([UNAVAILABLE, b"HTTP/1.1 200 OK\r\n\r\n", b'{"error": "a stored value"}'], 0),
        ([b"-LOADING the data\r\n", b"-ERR no\r\n"], 2),
        ([b"-ERR no\r\n", b"+OK\r\n"], 0),
        ([b"E\0\0\0\x60SFATAL\0", b"SERVER_ERROR full\r\n"], 2),
        ([b'["error", "down"]\n', b'{"error": "down"}\n'], 2),
        ([b'{"error": null, "result": 1}\n'], 0),
    ],
)
def test_only_errors_in_a_row_are_counted(chunks, expected):
    errors, count = ErrorResponses(), 0
    for chunk in chunks:
        count = errors.count(chunk, count)
    assert count == expected
