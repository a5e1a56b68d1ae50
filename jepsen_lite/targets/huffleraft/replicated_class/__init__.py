"""Support for a chaos run that tests a user's replicated class instead of the key-value store.

    jepsen-lite run --machine MODULE:CLASS

The checker does not have to search for a linearization, because each response includes the log
index at which the method ran. The checker replays the calls in log order on a single local instance
of the class, and compares the results.

Suggested reading order: `observed` (adds the log index to responses), then `checker`. The workload
is in `jepsen_lite.targets.huffleraft.workload.class_callers`.
"""
