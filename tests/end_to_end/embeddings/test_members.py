"""Each example keeps a cluster of real processes in agreement, and passes the conformance check."""

import shutil
import socket
from functools import partial
from itertools import repeat

import pytest

from huffleraft import conformance
from tests.end_to_end.embeddings.cluster import NAMES, Cluster


def finish(cluster, *situations):
    """Require agreement, a clean shutdown, and a conforming recording that covers *situations*."""
    cluster.agree()
    for node in list(cluster.running):
        cluster.stop(node)
    report = conformance.check(cluster.recordings)
    assert report.verdict == "conforms", str(report)
    assert {"state", *situations} <= set(report.covered)


def send_garbage(address, kind):
    host, port = address.split(":")
    with socket.socket(type=kind) as sender:
        sender.connect((host, int(port)))
        sender.send(b"this is not a packet of a replica")


@pytest.mark.long
def test_three_processes_agree(tmp_path):
    with Cluster(tmp_path, "threads") as cluster:
        cluster.commit(3)
        finish(cluster)


@pytest.mark.full
@pytest.mark.parametrize("example", NAMES)
def test_a_cluster_survives_garbage_a_killed_leader_and_a_failed_disk(example, tmp_path):
    if example in {"twisted", "gevent"}:
        pytest.importorskip(example)
    with Cluster(tmp_path, example) as cluster:
        cluster.commit(3)
        cluster.agree()
        for node in cluster.running:
            kind = socket.SOCK_STREAM if example in {"tcp", "sqlite"} else socket.SOCK_DGRAM
            for _ in range(10):
                send_garbage(cluster.addresses[node], kind)
        leader = cluster.commit()
        cluster.agree()
        for process in cluster.running.values():
            cluster.wait_for(partial(process.printed, "refused a packet"))
            assert len(process.printed("refused a packet")) == 1

        cluster.kill(leader)
        cluster.commit(3)
        cluster.start(leader)
        leader = cluster.commit()
        cluster.agree()

        cluster.break_disk(leader)
        assert not cluster.ask(leader, "not written here").startswith("Committed")
        halted = cluster.running.pop(leader)
        cluster.commit(3)
        assert halted.wait() == 1
        assert "No such file or directory" in halted.printed("halted")[0]
        assert "not written here" not in halted.notes

        cluster.repair_disk(leader)
        cluster.start(leader)
        cluster.commit()
        finish(cluster, "restart", "leader change", "halt")


@pytest.mark.full
def test_a_member_whose_journal_or_folder_is_lost_does_not_start_as_a_new_one(tmp_path):
    with Cluster(tmp_path, "threads") as cluster:
        cluster.commit()
        cluster.agree()
        cluster.kill("n1")
        for lose in ((tmp_path / "n1/journal").unlink, lambda: shutil.rmtree(tmp_path / "n1")):
            lose()
            cluster.start("n1")
            assert cluster.running["n1"].wait() == 1
            assert "add one with a new id" in cluster.running["n1"].printed("halted")[0]


@pytest.mark.full
def test_different_runtimes_form_one_cluster_and_carry_the_largest_command(tmp_path):
    pytest.importorskip("twisted")
    with Cluster(tmp_path, "asyncio", "trio", "twisted") as cluster:
        cluster.retry(repeat("x" * (32 << 10)))
        cluster.retry(repeat("x" * ((32 << 10) + 1)), "Rejected(reason=<Reason.TOO_LARGE")
        cluster.commit()
        finish(cluster)


@pytest.mark.full
def test_a_server_joins_from_a_snapshot_and_takes_over(tmp_path):
    with Cluster(tmp_path, "tcp") as cluster:
        cluster.commit(25)
        cluster.start("n4")
        cluster.retry(repeat(f"/add n4 {cluster.addresses['n4']}"))
        cluster.retry(repeat("/promote n4"))
        cluster.commit()
        cluster.retry(repeat("/read"), "[", nodes=["n4"])
        assert cluster.committed[-1] in cluster.running["n4"].printed("outcome")[-1]
        assert len(cluster.running["n4"].printed("notes")) < 25, "n4 did not start from a snapshot"

        while cluster.commit() != "n4":
            cluster.retry(
                repeat("/transfer n4"), ("HandedOver", "Rejected(reason=<Reason.TARGET_I")
            )
        cluster.retry(repeat("/remove n1"))
        cluster.stop("n1")

        cluster.kill("n4")
        cluster.commit()  # two of the three voters are a quorum, so n1 no longer counts
        cluster.start("n4")
        cluster.commit()
        finish(cluster, "snapshot", "snapshot install", "membership change", "reads", "restart")
    assert "journal" in conformance.check(cluster.recordings).covered
