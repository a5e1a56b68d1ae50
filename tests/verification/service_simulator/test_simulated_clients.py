"""The search `clients` catches planted bugs, and its failures can be repeated."""

from functools import partial

import pytest

from tests.bugs.known_bugs.catalogue import BUGS
from tests.verification.search.testing import search
from tests.verification.service_simulator.planted_bugs import seed_that_catches

pytestmark = pytest.mark.timeout(300)  # they compute, beside other tests


simulate = partial(search, "clients", "--verbose")


@pytest.mark.full
def test_the_printed_command_reproduces_a_failure_under_another_python_hash_seed():
    bug = "--bug=write-is-repeated-without-a-session"
    first = simulate(
        bug,
        "--check=at-most-once",
        "--workload=requests",
        "--faults=any",
        "--seed=10",
        "--count=20",
    )
    failure, _, rest = first.stdout.rpartition("\nto repeat: python -m tests.verification.search ")
    second = search(*rest.splitlines()[0].split(), hash_seed=1)

    assert first.returncode == second.returncode == 1
    assert "at-most-once: " in failure
    assert failure.endswith(second.stdout.partition("\n")[2].partition("\nto repeat")[0])


@pytest.mark.long
@pytest.mark.parametrize(
    "name",
    [
        "transact-ignores-a-deleted-key",
        "sync-watch-starts-at-first-next",
        "pipelined-answers-are-swapped",
        "node-serves-another-cluster",
    ],
)
def test_a_planted_bug_is_caught(name):
    assert seed_that_catches(BUGS[name], *BUGS[name].checks) is not None
