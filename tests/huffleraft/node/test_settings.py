"""Every count of `NodeSettings` and `Limits` takes any kind of number, or refuses it at once."""

import math
from dataclasses import fields, replace
from decimal import Decimal
from fractions import Fraction

import anyio
import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from huffleraft import NodeSettings
from huffleraft.core import Limits
from huffleraft.driver.replica.values import decode, encode
from tests.huffleraft.raftstore.stores import stores
from tests.support.virtual_time import anyio_backend, virtual_clock  # noqa: F401


def counts_of(kind):
    return [field.name for field in fields(kind) if type(getattr(kind(), field.name)) is int]


COUNTS = [(kind, name) for kind in (NodeSettings, Limits) for name in counts_of(kind)]
each_count = pytest.mark.parametrize("kind, name", COUNTS, ids=[name for _, name in COUNTS])

AT_LEAST = {
    "entries_per_append": "catch_up_entries",
    "bytes_per_append": "catch_up_bytes",
    "command_bytes": "uncommitted_bytes",
}
AT_LEAST_A_COMMAND = ("command_bytes", "uncommitted_bytes")


def build(kind, name, value):
    """Set one count. A count that another must not exceed is set together with that one."""
    pair = next((pair for pair in AT_LEAST.items() if name in pair), [name])
    return kind(**dict.fromkeys(pair, value))


numbers = st.one_of(
    st.integers(-2, 10**30),
    st.floats(),
    st.floats(-1, 3),
    st.booleans(),
    st.fractions(),
    st.decimals(allow_nan=False),
)


@pytest.mark.long
@each_count
@given(value=numbers)
@example(value=math.inf)
@example(value=math.nan)
@example(value=1e5)
def test_a_number_becomes_a_nearby_int_unless_it_is_out_of_range(kind, name, value):
    try:
        made = build(kind, name, value)
    except ValueError:
        is_in_range = value >= 1 and (kind is Limits or value < math.inf)
        fits_no_command = value is True and name in {"bytes_waiting", *AT_LEAST_A_COMMAND}
        assert fits_no_command or not is_in_range
        return
    count = getattr(made, name)
    assert type(count) is int
    assert math.isclose(min(count, 2**62), min(value, 2**62), abs_tol=1)
    assert count == value or not (1 <= value < 2**53 and value == int(value))
    assert replace(made) == made
    limits = made if kind is Limits else made.limits
    assert decode(Limits, encode(Limits, limits)) == limits  # as the conformance check records them


@each_count
@pytest.mark.parametrize("value", ["100", None, 100j, [100], math.nan, -1, -0.5, Decimal(-1)])
def test_anything_but_a_count_is_refused_at_once(kind, name, value):
    with pytest.raises((TypeError, ValueError)):
        build(kind, name, value)


@pytest.mark.parametrize("value", [True, False, 0.5])
@pytest.mark.parametrize("kind, name", [(NodeSettings, "bytes_waiting"), (Limits, "command_bytes")])
def test_a_size_that_would_reject_every_write_is_refused_at_once(kind, name, value):
    with pytest.raises(ValueError, match=name):
        kind(**{name: value})


@pytest.mark.anyio
@pytest.mark.parametrize(
    "convert",
    [
        float,
        pytest.param(lambda count: count + 0.5, id="fractional", marks=pytest.mark.long),
        pytest.param(Decimal, marks=pytest.mark.long),
        pytest.param(lambda count: Fraction(3 * count + 1, 3), id="thirds", marks=pytest.mark.long),
    ],
)
async def test_a_cluster_compacts_and_catches_up_with_counts_that_are_not_ints(convert):
    def converted(made):
        return replace(made, **{one: convert(getattr(made, one)) for one in counts_of(type(made))})

    limits = converted(Limits(entries_per_append=2, catch_up_entries=4, trailing_entries=3))
    await catch_up(converted(NodeSettings(snapshot_entries=10, limits=limits)))


@pytest.mark.long
@pytest.mark.anyio
async def test_a_cluster_works_with_infinite_limits():
    limits = Limits(**dict.fromkeys(counts_of(Limits), math.inf))
    await catch_up(NodeSettings(snapshot_entries=10, limits=limits))


async def catch_up(settings):
    async with stores(None, settings=settings) as cluster:
        down = (await cluster.followers())[0].node_id
        await cluster.close(down)
        await anyio.sleep(3 * settings.election_max)  # so that the leader keeps no entries for it
        leader = await cluster.leader()
        for number in range(30):
            await leader.set("key", b"%d" % number)
        await cluster.until(lambda: leader.server.snapshot)
        again = await cluster.open(down)
        assert (await again.get("key", timeout=20)).value == b"29"
