"""huffleraft's client serves every workload of the catalogue."""

from random import Random

import pytest

from jepsen_lite.checkers.registry import check_history, model_named
from jepsen_lite.history import HistoryWriter, read_history
from jepsen_lite.machine.cluster.commands import CommandCluster
from jepsen_lite.outcome.verdict import Verdict
from jepsen_lite.targets.huffleraft.target import Huffleraft
from jepsen_lite.workload.catalogue import WORKLOADS, Jobs
from jepsen_lite.workload.on_target import TargetWorkload
from jepsen_lite.workload.processes import Process
from jepsen_lite.workload.recorder import Recorder


@pytest.mark.long
@pytest.mark.anyio
async def test_every_workload_passes_on_one_node(tmp_path):
    target, verdicts = Huffleraft(), {}
    target.operation_seconds = 60.0
    async with CommandCluster.start(target, 1, tmp_path) as cluster:
        for name, kind in WORKLOADS.items():
            if name == "set":
                continue  # set-full has the same requests, and needs an empty set
            if issubclass(kind, Jobs):
                continue  # a store has no workers
            load = TargetWorkload(kind, target, cluster.members)
            await load.set_up()
            await load.probe()
            with HistoryWriter(tmp_path / name) as writer:
                recorder, client = Recorder(writer, cluster.now, 4), load.client("n1")
                generators = load.workload.generator(Random(1), 0), load.workload.reader(Random(2))
                for generator in filter(None, generators * 3):
                    process = Process(0, client, generator, recorder)
                    for _ in range(8):
                        await process.once()
                await client.close()
                await load.read_finally(recorder, 60)
            history = read_history(tmp_path / name, model_named(kind.model))
            verdicts[name] = check_history(history, kind.model, **kind.options)

    assert not [check for check in verdicts.values() if check.valid is not Verdict.TRUE]
