"""Replicated classes: the state machine that runs the methods of a user's class.

Read the modules in this order:

1. `methods` marks commands and queries, and `messages` defines how they appear in the log.
2. `machine` runs them on an object in memory, whose state `attributes` saves and loads.
3. `tables`, `table_rows` and `table_machine` do the same for a class that keeps its state on disk.
4. `encoding`, `json`, `schema`, `exactness`, `repairs` and `columns` turn values into bytes and
   back, with the same result on every node.
5. `changes` handles renames and removals between versions of a class, and `loading` finds a class
   by its name.
"""
