"""`RaftMachine`, an embedded node that replicates an instance of your own class."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import Unpack

from huffleraft.node.store.memory import MemoryDisk
from huffleraft.raftstore.context_manager import Opening
from huffleraft.raftstore.lifecycle.opening import OpenOptions, open_node
from huffleraft.raftstore.lifecycle.running import own_node
from huffleraft.raftstore.machine_operations import Machine, MachineOperations
from huffleraft.raftstore.sync import SyncRaftMachine


class RaftMachine(MachineOperations[Machine]):
    """One node of a cluster that replicates an object. Create one with `RaftMachine.open`.

    You can call a method on any node. The node forwards the call to the leader if necessary.
    """

    @classmethod
    def open(
        cls,
        kind: type[Machine],
        data_dir: Path | str | MemoryDisk,
        **options: Unpack[OpenOptions],
    ) -> Opening[RaftMachine[Machine], SyncRaftMachine[Machine]]:
        """Return a context manager that runs a node which replicates an instance of *kind*.

        *kind* must be constructible without arguments, and must mark its replicated methods with
        `command` or `query`. If it defines `save() -> bytes` and `load(saved)`, those methods are
        used to store its state. Otherwise all of its attributes are stored, according to their
        annotations.

        The other arguments and the errors are those of `RaftStore.open`. In addition, this raises
        ConfigurationInvalid if *kind* cannot be replicated, and MachineMismatch if the cluster
        replicates something else.
        """
        opening = partial(open_node, data_dir, machine=kind, **options)
        return Opening(partial(own_node, opening, cls), SyncRaftMachine[Machine])
