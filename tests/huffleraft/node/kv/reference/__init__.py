"""An independent model of the key-value store, made of plain dicts.

It is written from the documentation and imports nothing of the store, so a wrong rule in the store
cannot agree with itself here. `tests.huffleraft.node.kv.reference_adapter` converts commands and
results, and `tests.huffleraft.node.kv.referee` compares a store with the model.

- `commands`: the state, and what one log entry does to it.
- `transactions`: conditions, steps, leases and locks.
- `validity`: which commands and queries are refused whatever the state is.
- `reads`: what queries and watches return.

`limits` is always a dict from a constant's name, such as `RANGE_KEYS_MAX`, to its value.
"""
