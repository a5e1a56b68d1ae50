"""Replicated classes: the state machine that runs the methods of a user's class.

Read the modules in this order:

1. `methods` marks commands and queries, and `messages` defines their calls and results.
   `definition` holds one version of a class, `placement` says where its commands run, and `fitness`
   whether it may start.
2. `leader` runs a batch of commands, `batches` and `difference` define its log entries, and `views`
   gives each query a copy of the state. `running_call` passes `At` on to other methods.
3. `machine` applies the log, and `stored` turns its state into rows. `attributes` saves and loads
   an object. `tables`, `row_format`, `table_rows` and `table_machine` do that for state on disk.
4. `encoding`, `json`, `hooks`, `models`, `schema`, `type_tree`, `exactness`, `repairs` and
   `columns` turn values into bytes and back, with the same result on every node.
5. `changes` handles renames and removals between versions of a class, and `loading` finds a class
   by its name.
6. `replay`, `initial`, `undo` and `loans` are for calls that run on every node, as all did below
   cluster version 9.

A restart restores the same values, with the same types and the same shared objects. Values that
have exactly their annotated types are saved fastest. These cannot be restored:

- a value that does not fit its annotation, such as 2.5, True or None in an `int`;
- an instance of a subclass of the annotated dataclass, or one with more attributes than fields;
- an object that contains itself, an integer beyond 64 bits, or a type that msgspec cannot encode,
  such as a `Path`;
- a `datetime` whose time zone is neither a fixed offset nor a `ZoneInfo`;
- in a pydantic model, a changed private attribute, or an extra field of a type that JSON lacks;
- a `defaultdict` whose factory is not a type, unless ``__init__`` gives the attribute that factory.

The same holds for the rows of a table, from cluster version 9 on.

Converting an argument or a result changes a `datetime` with a time zone to UTC. JSON cannot
represent infinities, NaN, or dict keys that are tuples, booleans or None. A client refuses to send
these. If a result has one, or does not fit its annotation, the caller gets `MethodRaised` although
the method has run.

`MethodRaised` has the exception's name in `error`, and up to 2,000 characters in `message`. The
message is not replicated, so a retry lacks it. The node logs the traceback at the level ``debug``.
"""
