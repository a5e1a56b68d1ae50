"""Whatever a package offered in the first release can still be imported from it."""

import json
from importlib import import_module
from pathlib import Path

import pytest

OFFERED = json.loads((Path(__file__).parent / "first_release.json").read_text())


@pytest.mark.parametrize("package", OFFERED)
def test_what_a_package_offered_is_still_there(package: str) -> None:
    module = import_module(package)

    assert [name for name in OFFERED[package] if not hasattr(module, name)] == []


@pytest.mark.parametrize(
    "package, name",
    [
        ("clients", "PinnedClient"),
        ("cluster", "ClusterConfig"),
        ("nemeses", "run_nemesis"),
        ("proxy", "Proxy"),
        ("verdicts", "Demands"),
        ("workload", "final_reads"),
    ],
)
def test_a_star_import_includes_the_names_that_have_moved(package: str, name: str) -> None:
    imported: dict[str, object] = {}
    exec(f"from jepsen_lite.{package} import *", imported)

    assert name in imported


def test_an_unknown_name_is_an_attribute_error() -> None:
    with pytest.raises(AttributeError, match="has no attribute 'nothing'"):
        import_module("jepsen_lite.canaries").nothing  # noqa: B018
