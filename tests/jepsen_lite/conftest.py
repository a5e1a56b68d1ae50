"""jepsen-lite's tests run once, because it supports only asyncio, and with a fixed seed."""

from types import SimpleNamespace

import pytest

from tests.support.seed import SEED


@pytest.fixture(scope="module")
def anyio_backend() -> str:
    """Run each asynchronous test on asyncio only."""
    return "asyncio"


@pytest.fixture(scope="package", autouse=True)
def _seeded_runs():
    """Give `SEED` to each run in this process that has no seed of its own."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("jepsen_lite.run.launch.secrets", SimpleNamespace(randbits=lambda _: SEED))
        yield
