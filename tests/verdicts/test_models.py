"""Two properties of every model, on each prefix of the history of a correct system that lags."""

from collections import Counter
from dataclasses import replace
from random import Random

import pytest

from jepsen_lite.checkers import check_history
from jepsen_lite.checkers.registry import model_named
from jepsen_lite.history import EventType, History
from jepsen_lite.model_table import CHECKERS
from tests.verdicts.lagging import SYSTEMS, Recording
from tests.verdicts.rows import FAIL, IN_PART, PASS, UNKNOWN, outcome_of

REQUESTS = 20
SEEDS = [range(1), pytest.param(range(1, 5), marks=pytest.mark.long)]
WITH_READS = [name for name, system in SYSTEMS.items() if system.read]


def judge(system, events):
    history = History.of(events, model_named(system.model))
    return outcome_of(check_history(history, system.model, **system.options))


def ends_in_reads(recording, length, *, despite_refusals=False):
    """Return whether some read began after the last write, and succeeded within *length* events."""
    after_writes, refused = {}, set()
    for at in reversed(range(length)):
        event = recording.events[at]
        if at in recording.reads:
            if event.type is EventType.INVOKE and after_writes.pop(event.process, None):
                return True
            after_writes[event.process] = event.type is EventType.OK
        elif event.type is EventType.FAIL and despite_refusals:
            refused.add(event.process)
        elif event.type is EventType.INVOKE and event.process in refused:
            refused.remove(event.process)
        elif event.type in {EventType.INVOKE, EventType.OK}:
            break
    return False


def test_every_model_has_a_system():
    assert {checker.name for checker in CHECKERS} <= {system.model for system in SYSTEMS.values()}


@pytest.mark.parametrize("seeds", SEEDS)
@pytest.mark.parametrize("name", SYSTEMS)
def test_no_prefix_is_accused_unless_it_ends_in_final_reads(name, seeds):
    system, whole = SYSTEMS[name], Counter()
    for seed in seeds:
        recording = Recording(system, Random(seed), REQUESTS)
        for length in range(1, len(recording.events) + 1):
            outcome = judge(system, recording.events[:length])

            is_marked = recording.events[length - 1].extra.get("final")
            if outcome is FAIL:
                assert system.infers_final_reads, (seed, length)
                assert not is_marked, (seed, length)
                assert ends_in_reads(recording, length), (seed, length)
            elif outcome is not UNKNOWN and system.needs_final_reads and not is_marked:
                assert system.infers_final_reads, (seed, length)
                assert ends_in_reads(recording, length, despite_refusals=True), (seed, length)
        whole[outcome] += 1
    assert whole[PASS] + whole[IN_PART] == len(seeds)


@pytest.mark.parametrize("seeds", SEEDS)
@pytest.mark.parametrize("name", WITH_READS)
def test_a_pass_does_not_survive_reads_of_values_that_nobody_wrote(name, seeds):
    system = SYSTEMS[name]
    for seed in seeds:
        recording = Recording(system, Random(seed), REQUESTS)
        events = list(recording.events)
        answers = sorted(at for at in recording.reads if events[at].type is EventType.OK)
        for at in answers:
            events[at] = replace(events[at], value=system.invent(events[at].value))

        for at in answers:
            assert judge(system, events[: at + 1]) in {FAIL, UNKNOWN}, (seed, at)
        assert judge(system, events) is FAIL, seed


@pytest.mark.parametrize("name", sorted(set(WITH_READS) - {"echo"}))
def test_writes_alone_do_not_pass(name):
    recording = Recording(SYSTEMS[name], Random(0), REQUESTS)
    writes = [event for at, event in enumerate(recording.events) if at not in recording.reads]

    # Jepsen accepts a counter that was never read.
    assert judge(SYSTEMS[name], writes) is (IN_PART if name == "counter" else UNKNOWN)
