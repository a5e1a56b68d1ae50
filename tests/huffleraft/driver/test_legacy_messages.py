"""A reminder has its own type, but reaches earlier releases and their hosts as they expect it."""

from dataclasses import replace

import msgspec
import pytest

from huffleraft import core
from huffleraft.codec import messages as codec
from huffleraft.conformance import Recorder
from huffleraft.core import EntryId, HaltCause
from huffleraft.core.invariants import check_step
from huffleraft.driver import (
    DiskImage,
    Driver,
    decode_message,
    encode_message,
    from_version_1,
    to_version_1,
)
from tests.huffleraft.core.building import refused
from tests.huffleraft.core.test_lost_entries import acknowledged

NEW = core.Reminder("n1", 3, EntryId(2, 3))
OLD = core.ReadIndexResponse("n1", 3, 2, 0, 3)
DENIAL = core.Received(refused("2:1", "1:1", term=3))


def empty(node, **options):
    return Driver(DiskImage.new(node, {"n1": "", "n2": "", "n3": ""}).next_boot(), 0, **options)


def test_encode_message_writes_the_form_that_every_release_reads():
    assert encode_message(NEW) == encode_message(OLD)
    assert decode_message(encode_message(OLD)) == NEW
    response = replace(OLD, number=1)
    assert decode_message(encode_message(response)) == response


@pytest.mark.parametrize(
    "version, fields", [(6, [11, "n1", 3, 2, 0, 3]), (7, [12, "n1", 3, [2, 3]])]
)
def test_a_node_sends_the_new_tag_only_to_a_peer_that_knows_it(version, fields):
    assert codec.encode(NEW, version) == msgspec.msgpack.encode(fields)
    for reminder in (NEW, replace(NEW, acknowledged=EntryId(0, 3))):
        assert codec.decode(codec.encode(reminder, version)) == reminder


@pytest.mark.parametrize("options, message", [({}, OLD), ({"protocol": 2}, NEW)])
def test_a_driver_yields_the_new_type_only_to_a_host_that_asks_for_it(options, message):
    driver = empty("n1", **options)
    driver.server = acknowledged(3)
    driver.handle(DENIAL, 0)
    assert [one.message for one in driver.outgoing() if isinstance(one, core.Send)] == [message]


@pytest.mark.parametrize("options, message", [({}, OLD), ({"protocol": 2}, NEW)])
def test_a_recorder_passes_the_protocol_to_step(tmp_path, options, message):
    with Recorder(tmp_path, "n1") as recorder:
        empty("n1", observer=recorder)
        _, (send,) = recorder.step(acknowledged(3), DENIAL, **options)
    assert send.message == message


def test_an_unknown_protocol_is_refused():
    with pytest.raises(ValueError, match="must be 1 or 2"):
        empty("n1", protocol=3)
    with pytest.raises(AssertionError, match="must be 1 or 2"):
        core.step(acknowledged(3), DENIAL, protocol=3)


@pytest.mark.parametrize("protocol", [1, 2])
@pytest.mark.parametrize(
    "event, cause",
    [
        (core.Received(NEW), HaltCause.ENTRIES_LOST),
        (core.Received(OLD), HaltCause.ENTRIES_LOST),
        (core.StorageFailed("n2 has lost entries that it acknowledged"), HaltCause.STORAGE_FAILED),
        (core.StopRequested("the disk failed"), HaltCause.STOPPED),
        (core.StopRequested("stopped", HaltCause.WRONG_CLUSTER), HaltCause.WRONG_CLUSTER),
    ],
)
def test_the_cause_of_a_halt_does_not_depend_on_its_words(protocol, event, cause):
    driver = empty("n2", protocol=protocol)
    driver.handle(event, 0)
    (halt,) = driver.results()
    assert halt.cause is driver.halt_cause is cause
    assert halt == core.Halt(driver.halted)


@pytest.mark.parametrize("entry", [EntryId(3, 4), EntryId(3, 3)])
@pytest.mark.parametrize("form", [to_version_1, from_version_1])
def test_a_reminder_of_another_entry_violates_an_invariant(entry, form):
    new, (send,) = core.step(old := acknowledged(3), DENIAL)
    false = replace(send, message=form(replace(NEW, acknowledged=entry)))
    with pytest.raises(AssertionError, match="ReminderIsTrue"):
        check_step(old, DENIAL, new, (false,))
