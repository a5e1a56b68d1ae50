"""These tests use whole clusters and unmodified clients, so they run only on asyncio."""

import pytest


@pytest.fixture(scope="module")
def anyio_backend() -> str:
    return "asyncio"
