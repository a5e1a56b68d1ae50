"""Real nodes with default settings write again after the kernel has really dropped their packets.

The limits leave room for a busy machine. They are still far below the times that TCP needs by
itself, which are 15 minutes and 25 s. `benchmarks/silence.py` measures the exact times.
"""

import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from benchmarks.silence import seconds_to_resume
from tests.support.namespaces import run_in_namespaces

pytestmark = pytest.mark.full

PARTITION_SECONDS = 27
"""This ends just after a retransmission, so TCP would wait for almost as long again."""


def test_writes_resume_after_forgotten_connections_and_after_a_partition(tmp_path):
    run_in_namespaces("-c", "")  # skips the test where there are no namespaces
    if not shutil.which("nft"):
        pytest.skip("nft is not installed")
    folders = [tmp_path / "forgotten", tmp_path / "partition"]
    for folder in folders:
        folder.mkdir()

    with ThreadPoolExecutor() as both:
        forgotten, healed = both.map(seconds_to_resume, [0, 0], folders, [None, PARTITION_SECONDS])

    assert 10 < forgotten < 25
    assert healed < 10
    for folder in folders:
        assert any("redialling n" in log.read_text() for log in folder.glob("*.log"))
