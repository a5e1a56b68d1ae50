"""A replica of release 0.10.0 sends only these packets until it is greeted in format 3."""

import pytest

from huffleraft.driver.replica.packets import Greeting, decode_packet
from tests.huffleraft.driver.replica.scenes import working

FROM_B_TO_A = {
    "greeting": (
        "68720100000034acebbb58f07dae780000000000000001610000000162010000000162000000000000000000"
        "0000000000000100eb6d81dd8588380000000000000001"
    ),
    "probe": (
        "68720100000040d66cbdf495ededcf0000000000000001610000000162060000000162000000000000000000"
        "0000000000000000000000000000000000000000000000000000004000000000000000"
    ),
    "greeting after a restart": (
        "68720200000069f35654526ea8ed4d0000004d00000000000000016100000001620016992f6555917b4c0000"
        "0000000000020109b959081e66158209fbee3237e086577e569f70a08e679b000000000000000000eb6d81dd"
        "85883800000000010e000000016200eb6d81dd85883801000000000000000000"
    ),
}


@pytest.mark.parametrize("name", FROM_B_TO_A)
def test_a_first_contact_gets_a_greeting_and_changes_nothing(name):
    cluster = working()
    replica, before = cluster.up["a"], cluster.up["a"].server
    replica.receive(bytes.fromhex(FROM_B_TO_A[name]), cluster.now)
    ((address, data),) = replica.outgoing()
    answer = decode_packet(data)
    assert (address, data[2], type(answer.body)) == ("b", 3, Greeting)
    assert answer.body.wants_answer
    assert (replica.server, replica.refused_peers) == (before, {})
