"""A replica sends release 0.5.0 only what that release can read."""

from dataclasses import replace

import pytest

from huffleraft.driver import DecodeError
from huffleraft.driver.packets import ChunkReceived, decode_packet, encode_packet
from tests.huffleraft.driver.scenes import Scene, working

GREETING_OF_0_5_0 = bytes.fromhex(
    "68720200000058fa3a099dcae2fd8d0000003c000000000000000161000000016201000000000000"
    "0007000000000000000800000000000000000000000000000000000000000000000000000000010e"
    "0000000162000000000000000001010000000000000000"
)


def formats_sent_after(cluster, packet):
    replica = cluster.up["a"]
    replica.receive(packet, cluster.now)
    cluster.now += 2
    replica.tick(cluster.now)
    sent = [decode_packet(data) for _, data in replica.outgoing()]
    assert {type(packet.body).__name__ for packet in sent} == {"Greeting", "PreVoteRequest"}
    return {packet.format for packet in sent}


def test_a_stranger_is_refused_before_its_format_is_known():
    cluster = working()
    packet = replace(decode_packet(GREETING_OF_0_5_0), body=ChunkReceived("b", 1, 1, 0, 0))
    with pytest.raises(DecodeError, match="b does not have the storage"):
        cluster.up["a"].receive(encode_packet(packet), cluster.now)


def test_the_format_follows_a_peer_through_an_upgrade_and_a_rollback():
    cluster = Scene()
    cluster.start("a", "ab")
    cluster.serve("a")
    old = decode_packet(GREETING_OF_0_5_0)
    upgraded = encode_packet(replace(old, body=replace(old.body, reads_later_format=True)))
    assert formats_sent_after(cluster, GREETING_OF_0_5_0) == {2}
    assert formats_sent_after(cluster, upgraded) == {3}
    assert formats_sent_after(cluster, GREETING_OF_0_5_0) == {2}
