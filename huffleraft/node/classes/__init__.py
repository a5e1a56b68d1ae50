"""Replicated classes: the state machine that runs the methods of a user's class.

The modules here describe a class, wherever its commands run. Read them in this order:

1. `methods` marks commands and queries, `parameters` encodes their arguments, and `messages`
   defines their calls and results. `failures` says which exceptions are results, and `running_call`
   passes `At` on to other methods.
2. `definition` holds one version of a class. `class_body` checks the values in its body, `changes`
   has its renames and removals, `placement` says where its commands run, and `problems` collects
   the reasons why it cannot start.
3. `tables`, `table_rows` and `listings` give a call its rows.
4. `machine` is what a node opens, `fitness` says whether it may, and `loading` finds the class.

Each folder has one job:

- `values` turns values into bytes and back.
- `leader` runs commands on the leader, which is the default.
- `every_node` runs them on every node. Of all other modules, only `machine` imports it.

`MethodRaised` has the exception's name in `error`, and up to 2,000 characters in `message`. The
message is not replicated, so a retry lacks it. The node logs the traceback at the level ``debug``.
"""
