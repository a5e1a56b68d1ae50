"""The sorted keys of a store in memory equal those of a set."""

from hypothesis import given
from hypothesis import strategies as st

from huffleraft.node.store.key_order import KeyOrder

KEYS = st.integers(1, 12).map(lambda number: bytes([number]))


@given(st.sets(KEYS), st.lists(st.dictionaries(KEYS, st.booleans()), max_size=3), KEYS, KEYS)
def test_a_range_has_the_keys_that_exist(keys, updates, first, end):
    order = KeyOrder(keys)
    for exists in updates:
        order.update(exists)
        keys = {key for key in keys | exists.keys() if exists.get(key, True)}
        assert list(order.between(b"", b"\xff")) == sorted(keys)
    assert list(order.between(first, end)) == sorted(key for key in keys if first <= key < end)
