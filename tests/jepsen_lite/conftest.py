"""jepsen-lite supports only asyncio, so its tests run once."""

import pytest


@pytest.fixture(scope="module")
def anyio_backend() -> str:
    """Run each asynchronous test on asyncio only."""
    return "asyncio"
