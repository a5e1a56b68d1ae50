"""A user's model passes only if it could have rejected the history."""

from dataclasses import replace

import pytest

from jepsen_lite import GapCode, Verdict
from jepsen_lite.checkers import Illegal, check_model
from tests.jepsen_lite.workload.catalogue.histories import Op, history_of, in_sequence


def register(state, call):
    if call.f == "read" and call.ok and call.result != state:
        raise Illegal
    return call.value if call.f == "write" else state


def two_registers(state, call):
    x, y = state or (0, 0)
    if call.f == "read" and call.ok and call.result != x:
        raise Illegal
    return call.value if call.f == "x" else x, call.value if call.f == "y" else y


def switch(is_on, call):
    """No call has a result, and each is a write."""
    if bool(is_on) == (call.f == "on"):
        raise Illegal
    return not is_on


def lossy_register(possible, call):
    """A write may be dropped, so the state is the set of the possible values."""
    possible = possible or frozenset({None})
    if call.f == "write":
        return possible | {call.value}
    if call.ok and call.result not in possible:
        raise Illegal
    return frozenset({call.result}) if call.ok else possible


def stack(state, call):
    """Fails on an empty stack, instead of rejecting the call."""
    if call.f == "push":
        return (*(state or ()), call.value)
    if call.f == "pop" and call.ok and call.result != state[-1]:
        raise Illegal
    return state[:-1]


def echo(state, call):
    if call.ok and call.result != call.value:
        raise Illegal
    return state


def write(value, **more):
    return Op("write", value, **more)


def read(value, **more):
    return Op("read", result=value, **more)


def check(step, operations, **options):
    history, _ = history_of(in_sequence(*map(replace, operations)), "own:step")
    return check_model(history, step, **options)


@pytest.mark.parametrize(
    "step, operations",
    [
        (register, [write(1), read(1)]),
        (register, [write(1), write(None), read(None)]),
        (register, [*(write(n) for n in range(50)), read(49), write(7, type="info")]),
        (register, [write(1, key="a"), read(1, key="a"), write(2, key="b"), read(None, key="c")]),
        (register, [write(1, key="a"), read(1, key="a"), write(2, key="b", type="fail")]),
        (two_registers, [Op("x", 1), Op("x", 0), *(Op("y", n) for n in range(9)), read(0)]),
        (two_registers, [Op("x", 1), *(Op("y", n) for n in range(50)), read(1)]),
        (switch, [Op("on"), Op("off")]),
        (lossy_register, [write(1), write(2), read(1)]),
        (stack, [Op("push", 1), Op("push", 2), Op("pop", result=2), Op("pop", result=1)]),
    ],
)
def test_a_model_that_would_notice_an_earlier_state_passes(step, operations):
    result = check(step, operations)

    assert (result.valid, result.gaps) == (Verdict.TRUE, ())


@pytest.mark.parametrize("read_only", [(), ["get", "read"]])
@pytest.mark.parametrize(
    "step, operations, cause",
    [
        (register, [write(1), Op("get", result=999)], "accept every get even if"),
        (register, [write(1), write(2)], "accept every result even if"),
        (register, [read(None), write(1)], "accept every read even if"),
        (register, [write(1), read(None, type="info")], "accept every result even if"),
        (register, [write(1, key="a"), read(None, key="b")], "accept every result even if"),
        (register, [Op("put", 1), read(None)], "no operation changed"),
        (register, [write(1, type="info"), read(None)], "no operation changed"),
        (stack, [Op("push", 1), Op("take", result=999)], "accept every result even if"),
        (echo, [Op("echo", 1), Op("echo", 2)], "no operation changed"),
    ],
)
def test_any_other_model_is_unknown_with_the_likely_cause(step, operations, cause, read_only):
    result = check(step, operations, read_only=read_only)

    assert result.valid is Verdict.UNKNOWN
    assert {gap.code for gap in result.gaps} == {GapCode.NOTHING_OBSERVED}
    assert cause in result.message


def test_a_model_with_one_state_still_finds_a_violation():
    assert check(echo, [Op("echo", 1, 2)]).valid is Verdict.FALSE


@pytest.mark.parametrize(
    "others, code",
    [
        ([Op("get", result=999)], GapCode.PARTLY_CHECKED),
        ([Op("get", type="fail")] * 4, GapCode.PARTLY_CHECKED),
        ([Op("get", type="fail")] * 5, GapCode.NOTHING_OBSERVED),
    ],
)
def test_a_kind_that_the_model_ignores_or_that_never_succeeded_is_a_gap(others, code):
    result = check(register, [write(1), read(1), *others])

    assert [(gap.code, "no get" in gap.reason) for gap in result.gaps] == [(code, True)]
    assert result.valid is Verdict.TRUE.with_gaps(result.gaps)
