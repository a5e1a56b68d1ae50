"""Shared fixtures: async backends and reproducible seeds."""

import fcntl
import gc
import os
import resource
import secrets
import signal
from contextlib import suppress

import pytest
from hypothesis import HealthCheck, Phase, settings

pytest_plugins = ["tests.stages.selection", "tests.stages.skips", "tests.stages.splitting"]

# No profile has time limits. In a new checkout, Hypothesis builds its Unicode tables during some
# test's first draws, which can take half a minute on a busy machine.
_UNTIMED = settings(deadline=None, suppress_health_check=[HealthCheck.too_slow])

# `quick` generates the same examples whenever the same modules are imported. Hypothesis
# draws constants from those modules, so a test may get other examples when it runs alone. Keep a
# failing example with `@example`. `fresh` and `long` generate new examples and print the seed. They
# set derandomize=False, because Hypothesis derandomizes by default if the variable CI is set.
settings.register_profile("quick", _UNTIMED, derandomize=True, print_blob=True, max_examples=25)
settings.register_profile("fresh", _UNTIMED, derandomize=False, print_blob=True)
# `brief` generates few examples and does not shrink them, for checks such as coverage.
settings.register_profile(
    "brief", _UNTIMED, derandomize=True, max_examples=3, phases=[Phase.generate]
)
settings.register_profile("long", _UNTIMED, derandomize=False, print_blob=True, max_examples=5_000)

_PROFILE = os.environ.get("HYPOTHESIS_PROFILE", "quick")

# Tests observe and fail syncs by replacing `os.fsync`, which the store would bypass on macOS.
vars(fcntl).pop("F_FULLFSYNC", None)

# With the 256 descriptors that macOS allows by default, a node accepts only 16 clients.
_SOFT, _HARD = resource.getrlimit(resource.RLIMIT_NOFILE)
with suppress(ValueError):  # The hard limit can be lower.
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(_SOFT, 1024), _HARD))


def pytest_configure(config: pytest.Config) -> None:
    """Restore the signals that the shell may have ignored, and load the Hypothesis profile.

    If the profile generates random examples, choose a seed, which pytest's header then prints.
    """
    # A shell's background jobs ignore SIGINT, and their child processes would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    # The same goes for SIGQUIT, and for SIGHUP under nohup. A handler is not inherited.
    for number in (signal.SIGQUIT, signal.SIGHUP):
        if signal.getsignal(number) == signal.SIG_IGN:
            signal.signal(number, lambda *_: None)
    # From Python 3.14 on, `gc.freeze` below hides Hypothesis's reference to its own generator.
    config.addinivalue_line("filterwarnings", "ignore:It looks like `register_random` was passed")
    # Tests fork beside threads on purpose. In Python 3.15, that warning can become an error.
    config.addinivalue_line("filterwarnings", r"ignore:.* use of fork:DeprecationWarning:tests\.")
    settings.load_profile(_PROFILE)
    if _PROFILE not in {"quick", "brief"} and config.getoption("--hypothesis-seed") is None:
        # Test processes inherit the environment, so they all use the printed seed.
        drawn = os.environ.setdefault("HUFFLERAFT_TEST_SEED", str(secrets.randbits(64)))
        config.option.hypothesis_seed = drawn


def pytest_report_header(config: pytest.Config) -> str:
    """Return the command that reproduces this run."""
    seed = config.getoption("--hypothesis-seed")
    again = f"HYPOTHESIS_PROFILE={_PROFILE} .venv/bin/python -m pytest"
    return f"to reproduce: {again}" + (f" --hypothesis-seed={seed}" if seed is not None else "")


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Print the property `conclusion` of each test that passed, which says what its pass shows."""
    for report in terminalreporter.getreports("passed"):
        if text := dict(report.user_properties).get("conclusion"):
            terminalreporter.section(report.head_line)
            terminalreporter.line(text, bold=True)


def pytest_collection_finish() -> None:
    """Exempt the thousands of collected test objects from garbage collection, to save time."""
    gc.collect()
    gc.freeze()


_TRIO = pytest.param("trio", marks=pytest.mark.full)


@pytest.fixture(scope="module", params=["asyncio", _TRIO])
def anyio_backend(request: pytest.FixtureRequest) -> object:
    """Run each asynchronous test on asyncio and on trio.

    The trio run is left to the full run. A folder can override this fixture to include trio
    in `make test`.
    """
    return request.param


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the option `--rewrite`, which updates the expected output in scripted scenarios."""
    parser.addoption("--rewrite", action="store_true", help="rewrite the golden scripts")
