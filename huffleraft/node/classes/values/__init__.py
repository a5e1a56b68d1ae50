"""Turn the values of a replicated class into bytes and back, and say when that would change them.

1. `forms` describes what a value contains, and every routine walks by it, mostly in `columns`.
   `type_tree` and `hints` describe an annotation.
2. `encoding` and `json` encode a value, and `schema` decodes it by its annotation. `hooks`,
   `models` and `defaults` add deques and pydantic's types.
3. `attributes` saves and loads an object, and `row_format` a row of a table. `repairs` records what
   decoding would change, and `extras` and `likeness` check what a record holds beside its fields.
4. `differences` compares what was sent or stored with what is decoded. `arrival` judges that for an
   argument or a result, and `losses` for stored data. Calls on every node keep `replayed` instead.
5. `exactness`, `plain_models` and `snapshots` are shortcuts, for only the types that they list.

A restart restores the same values, with the same types and the same shared objects. Values that
have exactly their annotated types are saved fastest. These cannot be restored:

- a value that does not fit its annotation, such as 2.5, True or None in an `int`;
- an instance of a subclass of the annotated dataclass;
- a record with an attribute that is not a field, such as a private one of a pydantic model, unless
  decoding gives it the same value. A lock never has the same value, because it cannot be compared;
- in a pydantic model, an extra field of a type that JSON lacks;
- an object that contains itself, an integer beyond 64 bits, or a type that msgspec cannot encode,
  such as a `Path`;
- a `datetime` whose time zone is neither a fixed offset nor a `ZoneInfo`;
- a `defaultdict` whose factory is not a type, unless ``__init__`` gives the attribute that factory.

The same holds for the rows of a table, from cluster version 9 on.

JSON cannot represent infinities, NaN, or dict keys that are tuples, booleans or None. A client
refuses to send these. If a result that is sent as JSON has one, the caller gets `MethodRaised`
although the command has taken effect.
"""
