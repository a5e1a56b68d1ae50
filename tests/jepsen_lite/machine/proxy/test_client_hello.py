"""The proxy identifies a TLS client by its first message, however that message is split."""

from __future__ import annotations

import ssl
from contextlib import suppress
from random import Random

import pytest

from jepsen_lite.machine.proxy.callers import STRANGER, Caller
from jepsen_lite.machine.proxy.links import CLIENTS
from jepsen_lite.targets.huffleraft.proxy.caller import identify_caller


def client_hello(host: str | None, version: ssl.TLSVersion = ssl.TLSVersion.TLSv1_3) -> bytes:
    """Return the first bytes that a client sends to *host*."""
    context = ssl.create_default_context()
    context.maximum_version = version
    context.set_alpn_protocols(["h2", "http/1.1"])
    context.check_hostname = host is not None
    sent = ssl.MemoryBIO()
    client = context.wrap_bio(ssl.MemoryBIO(), sent, server_hostname=host)
    with suppress(ssl.SSLWantReadError):
        client.do_handshake()
    return sent.read()


@pytest.mark.long
@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
@pytest.mark.parametrize(
    "host,caller",
    [
        ("n1.7", Caller("n1", 7)),
        ("node.example.12", Caller("node.example", 12)),
        ("huffleraft", Caller(CLIENTS)),
        ("n1.example.org", Caller(CLIENTS)),
        ("127.0.0.1", Caller(CLIENTS)),
        (None, Caller(CLIENTS)),
    ],
)
def test_a_tls_caller_is_identified_once_its_first_message_is_complete(
    host: str | None, caller: Caller, version: ssl.TLSVersion
) -> None:
    hello = client_hello(host, version)

    assert identify_caller(hello) == caller
    assert identify_caller(hello + b"what follows") == caller
    assert {identify_caller(hello[:length]) for length in range(len(hello))} == {None}


def test_an_inconsistent_first_message_is_attributed_to_a_stranger() -> None:
    """The message is truncated, but its record header claims that it is complete."""
    hello = client_hello("n1.7")
    for length in range(5, len(hello)):
        cut = hello[:3] + (length - 5).to_bytes(2) + hello[5:length]
        assert identify_caller(cut) == STRANGER


def test_a_randomly_damaged_first_message_raises_no_error() -> None:
    rng = Random(1)
    for _ in range(5_000):
        hello = bytearray(NODE_HELLO)
        for _ in range(rng.randint(1, 8)):
            hello[rng.randrange(1, len(hello))] = rng.randrange(256)
        identify_caller(bytes(hello))


NODE_HELLO = client_hello("n1.7")


def test_an_oversized_record_is_not_waited_for() -> None:
    assert identify_caller(b"\x16\x03\x01\x40\x01") == STRANGER
