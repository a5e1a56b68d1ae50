"""The runtime, which connects the pure Raft core to storage, a network and timers.

Start reading at `node`, then `main_loop` and `host`. Labels such as O1 and W13 refer to the rules
in docs/generated/rules.md. Numbered design decisions are in docs/decisions.
"""
