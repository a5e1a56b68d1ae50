"""Programs that use the public API keep working."""

import pytest

from tests.project.public_api import signatures
from tests.project.public_api.signatures import describe, incompatibilities


@pytest.fixture(scope="module")
def current():
    return signatures.current()


def test_no_recorded_signature_has_changed_incompatibly(current):
    assert list(incompatibilities(signatures.read_record(), current)) == []


def test_every_public_signature_is_recorded(current):
    recorded = signatures.read_record()

    changed = [name for name, parts in current.items() if recorded.get(name) != parts]

    assert changed == [], "run `python -m tests.project.public_api.signatures`"


def problems(old, new):
    """Compare two definitions of `f`, which are given as source."""
    found = []
    for source in (old, new):
        names = {"__name__": "huffleraft.example"}
        exec(f"from dataclasses import dataclass\nfrom enum import Enum\n{source}", names)
        found.append({"f": describe(names["f"])} if "f" in names else {})
    return list(incompatibilities(*found))


@pytest.mark.parametrize(
    "old, new",
    [
        ("def f(a): ...", ""),
        ("def f(a): ...", "def f(b): ..."),
        ("def f(a): ...", "def f(a, b): ..."),
        ("def f(a): ...", "def f(a, *, b): ..."),
        ("def f(a): ...", "def f(*, a): ..."),
        ("def f(a): ...", "def f(a, /): ..."),
        ("def f(a): ...", "async def f(a): ..."),
        ("def f(a, b): ...", "def f(b, a): ..."),
        ("def f(a=1): ...", "def f(a): ..."),
        ("def f(a=1): ...", "def f(a=2): ..."),
        ("def f(*, a=1): ...", "def f(): ..."),
        ("def f(*a): ...", "def f(b=1, *a): ..."),
        ("def f(**a): ...", "def f(): ..."),
        ("f = 1", "f = 2"),
        ("f = int | str | bytes", "f = int | str"),
        ("class f:\n def g(self): ...", "class f: ..."),
        ("class f:\n def __init__(self, a): ...", "class f: ..."),
        ("class f:\n a: int", "class f:\n b: int"),
        ("class f(ValueError): ...", "class f(TypeError): ..."),
        ("class f(Enum):\n A = 1", "class f(Enum):\n A = 2"),
    ],
)
def test_an_incompatible_change_is_reported(old, new):
    assert problems(old, new) != []


@pytest.mark.parametrize(
    "old, new",
    [
        ("", "def f(a): ..."),
        ("f = int | str", "f = int | str | bytes"),
        ("class f(Enum):\n A = 1", "class f(Enum):\n A = 1\n B = 2"),
        ("def f(a): ...", "def f(a=1): ..."),
        ("def f(a): ...", "def f(a, b=None, *, c=0): ..."),
        ("def f(*, a): ...", "def f(a): ..."),
        ("class f: ...", "class f:\n def g(self): ..."),
    ],
)
def test_an_addition_is_accepted(old, new):
    assert problems(old, new) == []


def test_a_break_is_recorded_only_on_request(tmp_path, monkeypatch, current):
    monkeypatch.setattr(signatures, "RECORD", tmp_path / "signatures.json")
    monkeypatch.setattr(signatures, "current", lambda: current)
    signatures.RECORD.write_text('{"huffleraft.old": {"": "def()"}}')

    with pytest.raises(SystemExit, match=r"huffleraft\.old is gone"):
        signatures.main([])
    assert list(signatures.read_record()) == ["huffleraft.old"]

    signatures.main(["--breaking"])
    assert signatures.read_record() == current
