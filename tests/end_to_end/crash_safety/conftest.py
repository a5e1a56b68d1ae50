import pytest

from jepsen_lite.tester import CrashTester
from tests.jepsen_lite.machine.disks.machine import require_disks


@pytest.fixture(scope="package", autouse=True)
def _disks():
    require_disks()


@pytest.fixture
def crash_test(request, monkeypatch, tmp_path):
    """The fixture of jepsen-lite's plugin, which this suite does not load."""
    monkeypatch.setattr(request.config.option, "jepsen_runs", str(tmp_path / "runs"), raising=False)
    return CrashTester(request.node)
