import pytest

from jepsen_lite.targets.app import experiments


@pytest.fixture(autouse=True)
def _impatient(monkeypatch):
    """The applications in this process show each write at once, or never."""
    monkeypatch.setattr(experiments, "PROMPT_SECONDS", 0)
    monkeypatch.setattr(experiments, "PATIENT_SECONDS", 0)
