"""A difference rebuilds the new bytes, and is about as large as the change."""

from random import Random

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from huffleraft.node.classes.leader.difference import difference, patched


def size_of(pieces):
    return len(msgspec.msgpack.encode(pieces))


@given(
    st.sampled_from([b"", b"a", b"ab", Random(1).randbytes(300)]),
    st.lists(st.tuples(st.integers(0, 3000), st.integers(0, 900), st.binary(max_size=300))),
)
def test_any_edits_are_rebuilt(period, edits):
    old = new = (period * 3000)[:3000]
    for start, size, inserted in edits:
        new = new[:start] + inserted + new[start + size :]
    assert patched(old, difference(old, new)) == new


JOBS = {f"job-{n}": {"owner": "ann", "state": "waiting", "tries": 0} for n in range(20_000)}


@pytest.mark.parametrize(
    "changed, most",
    [
        (JOBS | {"job-9000": {}}, 1_000),
        (JOBS | {"new": {}}, 1_000),
        ({"new": {}} | JOBS, 1_000),
        (dict(list(JOBS.items())[5_000:]), 20_000),
        (JOBS | {f"job-{n}": {} for n in range(0, 20_000, 400)}, 30_000),
    ],
    ids=["changed", "appended", "prepended", "a quarter dropped", "fifty changed"],
)
def test_a_small_change_of_a_megabyte_gives_a_small_difference(changed, most):
    old, new = map(msgspec.msgpack.encode, (JOBS, changed))
    pieces = difference(old, new)
    assert patched(old, pieces) == new
    assert size_of(pieces) < most
