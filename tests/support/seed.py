"""A random seed for each test run, which a failing test prints. HUFFLERAFT_SEED overrides it."""

import os
import secrets
from collections.abc import Iterator
from contextlib import contextmanager

SEED = int(os.environ.get("HUFFLERAFT_SEED") or secrets.randbits(32))


@contextmanager
def seed_on_failure(command: str) -> Iterator[None]:
    """If the `with` block raises, add a note on how to rerun *command* with the same seed."""
    try:
        yield
    except BaseException as error:
        error.add_note(f"again: HUFFLERAFT_SEED={SEED} {command}")
        raise
