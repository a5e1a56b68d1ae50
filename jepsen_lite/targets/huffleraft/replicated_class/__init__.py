"""Support for a chaos run that tests a user's replicated class instead of the key-value store.

    jepsen-lite run --machine MODULE:CLASS

The checker does not have to search for a linearization, because each response includes the log
index at which the method ran, and says which command had last changed the state.

Suggested reading order: `observed` (adds that to responses), `records`, `order` (checks any class),
`replay` (checks a class that runs on every node), then `checker`. The workload is in
`jepsen_lite.targets.huffleraft.workload.class_callers`.
"""
