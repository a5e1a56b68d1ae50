"""The values of the fault `every-message`. `jepsen_lite.run.sweep` injects it.

A *point* is one message of one kind of operation. A *trial* repeats that operation with one
*action* at that point. A *sweep* is the series of all trials.
"""
