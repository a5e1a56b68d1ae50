"""The parts that all replicated state machines share.

A state machine stores its data as rows (a key with a value and a version). It also has client
sessions, is flushed to disk from time to time, and can be replaced by a snapshot. Read the modules
in this order:

1. `limits`, `format`, `commands` and `results` define the messages that every machine understands.
2. `sessions`, `removed_members` and `transitions` define how those messages change the state.
3. `cache`, `memtable` and `flush_index` keep the state in one node's memory.
4. `engine` runs a state machine. It consists of `base`, `applying`, `flushing` and `comparing`.

The state machines themselves are in `huffleraft.node.kv` and `huffleraft.node.classes`.
"""
