"""The progress check at the end of a test run fails if the cluster cannot recover."""

import pytest

from huffleraft.scripts.cluster import CoreCluster
from tests.verification.properties.healing import heal


def test_the_progress_check_fails_if_no_server_may_campaign() -> None:
    cluster = CoreCluster(1, spares=3)
    del cluster.nodes["n1"]

    with pytest.raises(AssertionError, match="a healed cluster makes no progress"):
        heal(cluster)
