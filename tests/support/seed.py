"""The seed of the tests that generate their own inputs. It is 1, unless HUFFLERAFT_SEED is set."""

import os
from collections.abc import Iterator
from contextlib import contextmanager

SEED = int(os.environ.get("HUFFLERAFT_SEED") or 1)


@contextmanager
def seed_on_failure(command: str) -> Iterator[None]:
    """If the `with` block raises, add a note on how to rerun *command* with the same seed."""
    try:
        yield
    except BaseException as error:
        error.add_note(f"again: HUFFLERAFT_SEED={SEED} {command}")
        raise
