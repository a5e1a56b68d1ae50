"""The handshake between peers: who is welcomed, who is refused, and which frames are invalid."""

from __future__ import annotations

from contextlib import suppress

import msgspec
import pytest

from huffleraft.errors import FrameInvalid, HandshakeRefused, MemberRemoved
from huffleraft.node.runtime.peers.frames import MAGIC, FrameReader
from huffleraft.node.runtime.peers.handshake import (
    VERSIONS,
    Hello,
    Member,
    Refusal,
    Welcome,
    answer,
    decode_answer,
    decode_hello,
    opening,
    validate_answer,
)
from tests.huffleraft.node.runtime.nesting import NESTED, with_another_field

ME = Member("c1", "n1", 3)
PEER = Member("c1", "n2", 5)


def body_of(first: Hello | Welcome | Refusal) -> bytes:
    sent = opening(first)
    assert sent.startswith(MAGIC)
    (body,) = FrameReader().feed(sent[len(MAGIC) :])
    return body


def test_two_members_of_a_cluster_welcome_each_other() -> None:
    response = answer(ME, decode_hello(body_of(PEER.hello())), known_boot=4)

    assert response == Welcome(VERSIONS[-1], "c1", "n1", 3, known_boot=4)
    assert validate_answer(PEER, "n1", decode_answer(body_of(response))) == response


def test_the_highest_common_version_is_used_and_a_refusal_lists_the_versions_of_both() -> None:
    both = answer(ME, Hello((8, 9, 10), "c1", "n2", 5))
    none = answer(ME, Hello((10, 11), "c1", "n2", 5))

    assert isinstance(both, Welcome)
    assert both.version == 9
    assert isinstance(none, Refusal)
    assert "n1 speaks peer protocol 9" in none.why
    assert "n2 speaks 10, 11" in none.why


def test_a_node_that_does_not_support_the_cluster_version_is_refused() -> None:
    former = Hello((9,), "c1", "n2", 5)
    why = "the cluster version is 10, but n2 runs a release that does not support it"

    assert isinstance(answer(ME, former, level=9), Welcome)
    refusal = answer(ME, former, level=10)
    assert isinstance(refusal, Refusal)
    assert why in refusal.why
    with pytest.raises(HandshakeRefused, match=why):
        validate_answer(ME, "n2", Welcome(9, "c1", "n2", 5, 3), level=10)


@pytest.mark.parametrize(
    "hello, why",
    [
        (Hello((9,), "c2", "n2", 5), "n2 belongs to cluster c2 and n1 to c1"),
        (Hello((9,), "c1", "n1", 5), "n1 is this node's own id"),
    ],
    ids=["cluster", "own id"],
)
def test_strangers_are_refused_with_a_reason(hello: Hello, why: str) -> None:
    response = answer(ME, hello)

    assert isinstance(response, Refusal)
    assert why in response.why
    with pytest.raises(HandshakeRefused, match="n1 refused the connection: "):
        validate_answer(PEER, "n1", response)


def test_a_node_outside_every_known_configuration_is_welcomed() -> None:
    assert isinstance(answer(ME, Hello((9,), "c1", "n9", 1)), Welcome)


def test_a_removed_node_is_refused_with_a_notice_of_its_removal() -> None:
    response = answer(ME, PEER.hello(), has_left=lambda node: node == "n2")

    assert response == Refusal("n2 was removed from this cluster", removed=True, node_id="n1")
    with pytest.raises(MemberRemoved, match="n2 was removed from its cluster"):
        validate_answer(PEER, "n1", decode_answer(body_of(response)))


def test_hellos_without_the_newer_fields_are_understood() -> None:
    hello = msgspec.msgpack.encode(["hello", [1], "c1", "n2", 5])
    welcome = msgspec.msgpack.encode(["welcome", 1, "c1", "n1", 3, 0])
    refusal = msgspec.msgpack.encode(["refusal", "go away"])

    assert decode_hello(hello) == Hello((1,), "c1", "n2", 5, address="")
    assert decode_answer(welcome) == Welcome(1, "c1", "n1", 3, 0, empty=False)
    assert decode_answer(refusal) == Refusal("go away", removed=False)


@pytest.mark.parametrize(
    "response, why",
    [
        (Welcome(9, "c1", "n3", 1, 0), "n3 responded at the address of n2"),
        (Welcome(9, "c2", "n2", 1, 0), "n2 belongs to cluster c2"),
        (Welcome(10, "c1", "n2", 1, 0), "n2 chose version 10"),
    ],
    ids=["another node", "another cluster", "unasked version"],
)
def test_the_caller_checks_the_identity_and_version_in_the_response(
    response: Welcome, why: str
) -> None:
    with pytest.raises(HandshakeRefused, match=why):
        validate_answer(ME, "n2", response)


@pytest.mark.parametrize(
    "body",
    [
        b"",
        b"\xc0",
        b"\x95\xa5hello\x91\x01",
        body_of(Refusal("no")),
        b"\x95\xa5hello\x91\x01\xa2c1\xa2\xff\xfe\x01",
    ],
    ids=["nothing", "nil", "cut short", "another frame", "no text"],
)
def test_an_invalid_hello_is_refused(body: bytes) -> None:
    with pytest.raises(FrameInvalid, match="the first frame is not a valid hello"):
        decode_hello(body)


def test_a_first_frame_that_is_nested_too_deeply_is_refused() -> None:
    with pytest.raises(FrameInvalid, match="the first frame is not a valid hello"):
        decode_hello(with_another_field(body_of(PEER.hello()), NESTED))
    with pytest.raises(FrameInvalid, match="the answer to the hello cannot be read"):
        decode_answer(with_another_field(body_of(Refusal("no")), NESTED))


def test_a_first_frame_with_the_deepest_nesting_that_fits_is_decoded_or_refused() -> None:
    nested = b"\x91" * 3_900 + b"\x00"
    with suppress(FrameInvalid):  # Python 3.11 refuses it
        assert decode_hello(with_another_field(body_of(PEER.hello()), nested)) == PEER.hello()


def test_a_response_that_is_not_utf_8_is_refused() -> None:
    with pytest.raises(FrameInvalid, match="the answer to the hello cannot be read"):
        decode_answer(b"\x92\xa7refusal\xa2\xff\xfe")


def test_a_later_version_may_add_fields_to_its_hello() -> None:
    fields = msgspec.msgpack.decode(body_of(PEER.hello()))
    longer = msgspec.msgpack.encode([*fields, "new"])
    assert decode_hello(longer) == PEER.hello()
