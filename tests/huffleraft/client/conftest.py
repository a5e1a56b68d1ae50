"""A fixture that runs each test with `Client` and with `SyncClient`."""

import pytest

from tests.huffleraft.client.both_clients import AsyncClient, Connect, ThreadClient


@pytest.fixture(params=[AsyncClient, ThreadClient], ids=["task", "thread"])
def connect(request: pytest.FixtureRequest) -> Connect:
    made: Connect = request.param
    return made
