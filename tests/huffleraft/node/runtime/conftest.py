"""The runtime must work on both event loops, so `make test` runs these tests on both."""

import pytest


@pytest.fixture(scope="module", params=["asyncio", "trio"])
def anyio_backend(request: pytest.FixtureRequest) -> object:
    """Each asynchronous test runs once on asyncio and once on trio."""
    return request.param
