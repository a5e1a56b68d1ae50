"""Run the calls in the log on every node.

That is how all commands ran below cluster version 9, and how they still run in a class that sets
``__runs_on__ = "every-node"``. Old logs are replayed, and nodes of two releases apply the same log.
So **what such a command does must never change, and that includes its errors.**

`machine` adds this way to the leader's state machine. `own_object` runs a call, `rows` gives it
its tables, and `loans` is a rule of cluster version 8. `initial` puts the initial values into the
log, and `undo` takes back the changes of a query.
"""
