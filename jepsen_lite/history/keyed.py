"""Recognize the values of a Jepsen test with independent keys.

Such a test runs one workload on many keys, and records each value as `[key value]`:

    {:process 0, :type :ok, :f :cas, :value [7 [1 2]]}   ; a cas from 1 to 2 on the key 7
"""

from jepsen_lite.support.values import Key


def split_keyed(f: str, value: object) -> tuple[Key, object] | None:
    """Return the key and the inner value of the operation *f*, or None if *value* has no key.

    A cas may also be written as `[key old new]`.
    """
    match value:
        case [key, old, new] if f == "cas":
            inner: object = [old, new]
        case [key, inner] if f != "cas" or isinstance(inner, list):
            pass
        case {"key": key, "value": inner, **others} if not others:
            pass
        case _:
            return None
    return (key, inner) if type(key) is int or type(key) is str else None
