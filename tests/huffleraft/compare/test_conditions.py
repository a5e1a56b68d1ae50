"""Every condition of the rules and the policies decides some step of the comparison."""

from pathlib import Path

import pytest

from huffleraft.compare.runs import fixed, perform
from huffleraft.compare.tour import stages
from tests.huffleraft.compare.conditions import Variants
from tests.huffleraft.compare.test_reach import CORE, FILES, NOT_CALLED

SKIPPED = NOT_CALLED | {
    "_require_consistent _require_contiguous __getitem__": "they only refuse what no run has",
    "_vote_inconsistency _log_inconsistency _snapshot_inconsistency": "no run has such a disk",
    "__eq__": "it depends on which logs share a list in Python, and a port compares their entries",
}
"""The functions whose conditions are left alone, and why."""

LINES = Path(__file__).with_name("equivalent.txt").read_text("utf-8").splitlines()
EQUIVALENT = {line for line in LINES if line and not line.startswith("#")}

SAMPLE = 100
"""At about this many places, a listed variant is tried, so that the list does not go stale."""


def installed(files, monkeypatch):
    variants = Variants(" ".join(SKIPPED).split())
    parts = {file: file.relative_to(CORE).with_suffix("").parts for file in files}
    sources = {".".join(["huffleraft.core", *parts[one]]): one.read_text("utf-8") for one in files}
    variants.install(sources, monkeypatch)
    return variants


@pytest.mark.full
@pytest.mark.timeout(600)
def test_dropping_any_condition_changes_an_effect_or_it_is_listed(monkeypatch):
    runs = [perform(source, None).calls for stage in stages() for _, source in stage.runs]
    variants = installed([file for file in FILES if file.stem != "__init__"], monkeypatch)
    places = variants.places(runs)
    for name in EQUIVALENT:
        places[name] = places[name][:: len(places[name]) // SAMPLE + 1]

    survivors = {name for name in variants.names if not variants.differs(name, places[name])}

    assert len(variants.names) > 800
    assert sorted(survivors - EQUIVALENT) == [], "add a case to huffleraft/compare, or list it"
    assert sorted(EQUIVALENT - survivors) == [], "remove it from equivalent.txt"


@pytest.mark.parametrize("is_observed", [False, True])
def test_a_condition_decides_only_if_some_effect_shows_it(monkeypatch, is_observed):
    """Without this guard, a lease is held at once. Only a later read by lease shows that."""
    commands = ["cluster n1 n2 lease", "elect n1", "read n1", *["read n1 by lease"] * is_observed]
    calls = perform(fixed(commands), None).calls
    variants = installed([CORE / "lease.py"], monkeypatch)
    name = "keep_lease: _has_quorum(server, role, lease) -> True"

    places = variants.places([calls])[name]

    assert places
    assert variants.differs(name, places) == is_observed
