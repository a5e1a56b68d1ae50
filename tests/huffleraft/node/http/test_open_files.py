"""The limit on open files decides how many clients may connect."""

import resource

import pytest

from huffleraft.node.http import limits
from huffleraft.node.http.limits import CLIENTS_MAX, RESERVED, UNIDENTIFIED


class Limits:
    """A fake `resource` module, with limits on open files that the test sets."""

    def __init__(self, soft: int, hard: int) -> None:
        self.limits = soft, hard

    RLIMIT_NOFILE = resource.RLIMIT_NOFILE
    RLIM_INFINITY = resource.RLIM_INFINITY

    def getrlimit(self, _which: int) -> tuple[int, int]:
        return self.limits

    def setrlimit(self, _which: int, limits: tuple[int, int]) -> None:
        assert limits[0] <= limits[1] or limits[1] == self.RLIM_INFINITY
        self.limits = limits


ALL = CLIENTS_MAX + UNIDENTIFIED + RESERVED


@pytest.mark.parametrize(
    "soft, hard, raised, clients",
    [
        (256, resource.RLIM_INFINITY, ALL, CLIENTS_MAX),
        (1_024, 1_048_576, ALL, CLIENTS_MAX),
        (1_024, 1_024, 1_024, 1_024 - RESERVED - UNIDENTIFIED),
        (1_048_576, 1_048_576, 1_048_576, CLIENTS_MAX),
        (64, 64, 64, 16),
    ],
)
def test_clients_get_the_descriptors_that_the_node_does_not_need(
    monkeypatch: pytest.MonkeyPatch, soft: int, hard: int, raised: int, clients: int
) -> None:
    system = Limits(soft, hard)
    monkeypatch.setattr(limits, "resource", system)
    limits.raise_limit()
    assert system.limits == (raised, hard)
    assert limits.clients_allowed() == clients
