"""The key-value store's state machine, with its rules written as pure functions over rows.

Start with `limits`. Then read `commands`, `results` and `queries`, which define the messages, and
`transitions`, which defines the effect of each command. Finally, `scan` and `state_machine` show
how a node serves reads.
"""
