"""Fixtures for a machine with mount namespaces, and for one without."""

import pytest

from jepsen_lite.crashes import checker, places, sandbox


@pytest.fixture
def no_mounts(monkeypatch):
    for module in (checker, places, sandbox):
        monkeypatch.setattr(module, "why_no_mounts", lambda: "refused")


@pytest.fixture
def mounts():
    if why := sandbox.why_no_mounts():
        pytest.skip(why)


@pytest.fixture(params=["mounts", "no_mounts"])
def any_machine(request):
    request.getfixturevalue(request.param)
