"""What every test stands on: both async backends, and seeds that are told beforehand."""

import gc
import os
import secrets
import signal

import pytest
from hypothesis import HealthCheck, Phase, settings

# No profile has time limits. In a new checkout, Hypothesis builds its Unicode tables during some
# test's first draws, which can take half a minute on a busy machine.
_UNTIMED = settings(deadline=None, suppress_health_check=[HealthCheck.too_slow])

# `quick` and `ci` draw the same examples on every machine; `fresh` and `long` draw new ones and say
# which.
# They say so to Hypothesis too, which derandomizes by default where the variable CI is set.
settings.register_profile("quick", _UNTIMED, derandomize=True, print_blob=True, max_examples=25)
settings.register_profile("ci", _UNTIMED, derandomize=True, print_blob=True)
settings.register_profile("fresh", _UNTIMED, derandomize=False, print_blob=True)
# `brief` is for those who only want to know whether a change is noticed.
settings.register_profile(
    "brief", _UNTIMED, derandomize=True, max_examples=3, phases=[Phase.generate]
)
settings.register_profile("long", _UNTIMED, derandomize=False, print_blob=True, max_examples=5_000)

_PROFILE = os.environ.get("HYPOTHESIS_PROFILE", "quick")


# Ports are free until somebody listens, and tests run in several processes: each has its own place
# to look for them, where `dev` and `tests.cli.nodes` begin.
_WORKER = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
os.environ["HUFFLERAFT_FIRST_PORT"] = str(7201 + _WORKER % 8 * 1300 + os.getpid() % 13 * 100)


def pytest_configure(config: pytest.Config) -> None:
    """Heed Ctrl-C, and choose the Hypothesis profile.

    One that draws fresh examples gets a seed that can be told.
    """
    # What a shell starts in the background ignores Ctrl-C, and so would all that it starts.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    # The same goes for SIGQUIT, and for SIGHUP under nohup. A handler is not inherited.
    for number in (signal.SIGQUIT, signal.SIGHUP):
        if signal.getsignal(number) == signal.SIG_IGN:
            signal.signal(number, lambda *_: None)
    settings.load_profile(_PROFILE)
    if _PROFILE not in {"quick", "ci", "brief"} and config.getoption("--hypothesis-seed") is None:
        # Test processes inherit the environment, and so the seed that is told.
        drawn = os.environ.setdefault("HUFFLERAFT_TEST_SEED", str(secrets.randbits(64)))
        config.option.hypothesis_seed = drawn


def pytest_report_header(config: pytest.Config) -> str:
    """The words to type to get this very run again."""
    seed = config.getoption("--hypothesis-seed")
    again = f"HYPOTHESIS_PROFILE={_PROFILE} .venv/bin/python -m pytest"
    return f"to reproduce: {again}" + (f" --hypothesis-seed={seed}" if seed is not None else "")


def pytest_collection_finish() -> None:
    """Let the garbage collector pass over thousands of tests, which live until the end."""
    gc.collect()
    gc.freeze()


@pytest.fixture(scope="module", params=["asyncio", pytest.param("trio", marks=pytest.mark.deep)])
def anyio_backend(request: pytest.FixtureRequest) -> object:
    """Each asynchronous test runs once on asyncio and once on trio.

    Where both event loops matter most, `make test` sees both; elsewhere trio is left to
    `make properties`.
    """
    return request.param


def pytest_addoption(parser: pytest.Parser) -> None:
    """Golden scripts are told anew on demand only."""
    parser.addoption("--rewrite", action="store_true", help="rewrite the golden scripts")
