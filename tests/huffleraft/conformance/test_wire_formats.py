"""A wire format that lacks a message or a field is found without running a cluster."""

import pickle
from dataclasses import replace
from typing import get_args

import pytest

from huffleraft import core
from huffleraft.conformance import check_wire_format
from huffleraft.conformance.wire_formats import SAMPLES
from huffleraft.driver import decode_message, encode_message


@pytest.mark.parametrize("codec", [(encode_message, decode_message), (pickle.dumps, pickle.loads)])
def test_a_complete_format_passes(codec):
    check_wire_format(*codec)


def test_every_message_that_is_sent_has_a_sample():
    assert {*map(type, SAMPLES), core.InstallSnapshotRequest} == set(get_args(core.Message))


def test_a_format_without_reminders_is_named():
    tags = {kind: kind for kind in get_args(core.Message) if kind is not core.Reminder}
    with pytest.raises(AssertionError, match=r"but:\n- Reminder raises KeyError\([^\n]*$"):
        check_wire_format(lambda message: (tags[type(message)], message), lambda pair: pair[1])


def test_a_field_that_is_dropped_is_shown():
    def without_round(message):
        return replace(message, read_round=0) if hasattr(message, "read_round") else message

    with pytest.raises(AssertionError, match=r"read_round=6\) comes back as .*read_round=0"):
        check_wire_format(without_round, lambda message: message)
