"""A run that has used up its own resources is unknown, and blames no node."""

import os
import sys

import pytest

from jepsen_lite import GapCode, Verdict
from jepsen_lite.support.descriptors import share_in_use
from tests.jepsen_lite.run.virtual import Virtual, run_virtually


def test_a_run_without_descriptors_advises_a_timeout(tmp_path, monkeypatch):
    target = Virtual()
    place = "jepsen_lite.run.features.descriptors.share_in_use"
    monkeypatch.setattr(place, lambda _: len(target.cluster.exit_codes(["n1"])))

    results = run_virtually(target, tmp_path, "kill n1 for=2", thorough=True)

    assert results.valid is Verdict.UNKNOWN
    assert results.gaps[0].code is GapCode.OUT_OF_RESOURCES
    assert "give the client a timeout" in results.gaps[0].remedy


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux shows the descriptors")
def test_an_open_file_raises_the_share_of_descriptors_in_use(tmp_path):
    with (tmp_path / "file").open("w"):
        share = share_in_use(os.getpid())

    assert 0 < share_in_use(os.getpid()) < share < 1
