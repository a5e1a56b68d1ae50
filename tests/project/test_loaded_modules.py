"""A client and a node load no more than they need, because imports are most of their start."""

import subprocess
import sys

ONLY_FOR_A_NODE = {
    "huffleraft.core",
    "huffleraft.driver",
    "huffleraft.node.http",
    "huffleraft.node.runtime",
    "huffleraft.node.store",
}


def loaded_by(program):
    command = [sys.executable, "-c", f"{program}; import sys; print(*sys.modules)"]
    return set(subprocess.run(command, capture_output=True, text=True, check=True).stdout.split())


def test_the_clients_load_neither_the_core_nor_the_runtime_nor_replicated_classes():
    loaded = loaded_by("from huffleraft.client import Client, SyncClient")

    assert "huffleraft.node.wire" in loaded
    assert not loaded & {*ONLY_FOR_A_NODE, "huffleraft.node.classes"}


def test_what_a_client_needs_for_a_replicated_class_loads_neither_the_core_nor_the_runtime():
    loaded = loaded_by("import huffleraft.client.calls")

    assert not loaded & ONLY_FOR_A_NODE


def test_a_node_does_not_load_the_replica():
    loaded = loaded_by("import huffleraft.cli.serve.node, huffleraft.raftstore.store")

    assert loaded >= ONLY_FOR_A_NODE
    assert "huffleraft.driver.replica" not in loaded
