"""LevelDB: after a put has failed on a full disk, later synced puts are lost at the next start.

Install the shared library, as with `apt install libleveldb1d`, or put its path into LEVELDB.

A put that fails on a full disk can leave a part of its record in the log. LevelDB reports the
error, but appends later puts after that part, and they succeed. With the default options, the next
start drops them without an error, unless they have reached a table by then. No crash is needed.
"""

import os
from contextlib import contextmanager, suppress
from ctypes import CDLL, byref, c_char_p, c_size_t, c_void_p, string_at
from ctypes.util import find_library

from jepsen_lite import crash_test

library = CDLL(os.environ.get("LEVELDB") or find_library("leveldb") or "libleveldb.so.1")

VALUE = b"value" * 1000

errors = "ENOSPC"


def call(name, *arguments):
    function = library[f"leveldb_{name}"]
    function.restype = c_void_p
    return c_void_p(function(*arguments))


def checked(name, *arguments):
    result = call(name, *arguments, byref(error := c_char_p()))
    if error.value:
        raise OSError(error.value.decode())
    return result


@contextmanager
def opened():
    call("options_set_create_if_missing", options := call("options_create"), 1)
    db = checked("open", options, b"db")
    yield db
    call("close", db)


def put(db, key):
    call("writeoptions_set_sync", options := call("writeoptions_create"), 1)
    checked("put", db, options, key.encode(), c_size_t(len(key)), VALUE, c_size_t(len(VALUE)))


def get(db, key):
    options, size = call("readoptions_create"), c_size_t()
    data = checked("get", db, options, key.encode(), c_size_t(len(key)), byref(size))
    return string_at(data, size.value) if data else None


def setup():
    with opened():
        pass


def run():
    with opened() as db:
        for key in "123":
            with suppress(OSError):  # A service reports the error, and takes the next request.
                put(db, key)
                print(key)


def check(acknowledged):
    with opened() as db:
        lost = [key for key in acknowledged if get(db, key) != VALUE]
    assert not lost, f"lost the keys {lost}"


if __name__ == "__main__":
    print(crash_test(run, check, setup=setup, errors=errors))
