"""What the history records about the failures of huffleraft's own client."""

from random import Random

import pytest

from huffleraft.client import OperationFailed
from jepsen_lite.history import EventType
from jepsen_lite.targets.huffleraft.clients.roaming import RoamingClient
from jepsen_lite.workload.clients.request import Request


@pytest.mark.anyio
@pytest.mark.parametrize(
    "is_definite, expected",
    [(True, (EventType.FAIL, "no-session")), (False, (EventType.INFO, "outcome-unknown"))],
)
async def test_a_write_without_an_effect_has_no_unknown_outcome(monkeypatch, is_definite, expected):
    async def dispatch(*_):
        failure = OperationFailed("put", (), is_definite)
        failure.code = "outcome-unknown"
        raise failure

    monkeypatch.setattr(RoamingClient, "_dispatch", dispatch)
    client = RoamingClient({"n1": "127.0.0.1:1"}, rolls=Random(0))

    outcome = await client.perform(Request("write", "k", "v"))

    assert (outcome.type, outcome.error) == expected
