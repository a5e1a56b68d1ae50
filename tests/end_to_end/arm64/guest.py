"""The crash tests that `make arm64` runs. They also run on any other machine with a tracer."""

# ruff: noqa: T201

import errno
import mmap
import os
import platform
import re
import shlex
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import jepsen_lite
from jepsen_lite.machine.tracing import self_test

README = (Path(jepsen_lite.__file__).parents[1] / "README.md").read_text("utf-8")
WORDS = shlex.split(re.search(r"^    jepsen-lite crash-test (.*)", README, re.MULTILINE)[1])
CARELESS = {name[2:]: value for name, value in zip(WORDS[::2], WORDS[1::2], strict=True)}


def append(name):
    descriptor = os.open("log", os.O_WRONLY | os.O_APPEND)
    os.write(descriptor, f"{name}\n".encode())
    os.fsync(descriptor)


def commit(name="a"):
    append(name)
    os.write(1, f"{name}\n".encode())


def ignore_only_the_injected_error():
    try:
        append("a")
    except OSError as error:
        if error.errno != errno.EIO:
            raise
    print("a")


def commit_in_threads():
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(commit, "abc"))


def reply_before_the_sync():
    with Path("log").open("ab", buffering=0) as log, ThreadPoolExecutor(1) as pool:
        log.write(b"a\n")
        pool.submit(os.fsync, log)
        time.sleep(0.01)
        print("a")


def store_through_mmap():
    with Path("log").open("r+b") as log, mmap.mmap(log.fileno(), 0) as memory:
        memory[:1] = b"a"
        memory.flush()
        print("a")


def has_lines(acknowledged):
    return all(f"{name}\n".encode() in Path("log").read_bytes() for name in acknowledged)


LOG = {"setup": "echo - > log", "check": has_lines}
CASES = {
    "the README's line": ("false", CARELESS),
    "its correct form": ("true", CARELESS | {"run": "echo new > t; sync t; mv t f"}),
    "an error that stops the run": ("true", LOG | {"run": commit, "errors": "EIO"}),
    "an ignored error": ("false", LOG | {"run": ignore_only_the_injected_error, "errors": "EIO"}),
    "three threads": ("true", LOG | {"run": commit_in_threads}),
    "a reply before the sync": ("false", LOG | {"run": reply_before_the_sync}),
    "a store through mmap": ("true", LOG | {"run": store_through_mmap}),
}


def main():
    print(f"Linux {platform.release()} on {platform.machine()}, as user {os.getuid()}")
    if why := self_test.obstacle():
        return why
    print("the tracer's test of itself: passed")
    code = 0
    for name, (expected, options) in CASES.items():
        result = jepsen_lite.crash_test(
            recorder="ptrace", fail_on_gaps=True, timeout=300, **options
        )
        print(f"{name}: {result.verdict.name.lower()}, in {result.states} states")
        if result.verdict.name.lower() != expected:
            print(f"WRONG, because it should be {expected}:\n{result}")
            code = 1
    return code


if __name__ == "__main__":
    sys.exit(main())
