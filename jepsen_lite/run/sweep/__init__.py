"""Injects the fault `every-message`. See docs/jepsen-lite/every-message.md.

`sweep` is the series. It finds the messages with `tracing`, hits each one in a `trial`, and reads
and checks the data at a `checkpoint` before the next. The first trial is a `rehearsal`, which has
no fault.

A checkpoint checks the history with `interim_checks`. Other runs perform it between their faults.
`gaps` words what the sweep has left out.
"""
