"""`RaftStore`, a node of a replicated key-value store that runs inside your program."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path

from huffleraft.core import NodeId
from huffleraft.node.runtime.memory_network import MemoryHub
from huffleraft.node.runtime.step_log import Observer
from huffleraft.node.settings import NodeSettings
from huffleraft.node.store.memory import MemoryDisk
from huffleraft.node.tls.files import TlsFiles
from huffleraft.raftstore.context_manager import Opening
from huffleraft.raftstore.lifecycle.opening import OpenOptions, open_node
from huffleraft.raftstore.lifecycle.running import own_node
from huffleraft.raftstore.operations import StoreOperations
from huffleraft.raftstore.sync import SyncRaftStore


class RaftStore(StoreOperations):
    """One node of a replicated key-value store. Create one with `RaftStore.open`.

    You can call an operation on any node. The node forwards it to the leader if necessary. The base
    class `StoreOperations` describes the common arguments and errors.
    """

    @classmethod
    def open(
        cls,
        data_dir: Path | str | MemoryDisk,
        *,
        node_id: NodeId | None = None,
        listen: str | None = None,
        advertise: str | None = None,
        cluster: str = "huffleraft",
        bootstrap: Mapping[NodeId, str] | None = None,
        join: Sequence[str] | str | None = None,
        learner: bool = False,
        create: bool | None = None,
        settings: NodeSettings | None = None,
        tls: TlsFiles | None = None,
        access: Path | str | None = None,
        insecure: bool = False,
        host_names: Sequence[str] | str = (),
        hub: MemoryHub | None = None,
        observe: Observer | None = None,
    ) -> Opening[RaftStore, SyncRaftStore]:
        """Return a context manager that opens a node, runs it during the block, and closes it.

        `async with` provides a `RaftStore`. A plain `with` provides a `SyncRaftStore`, and runs the
        node's event loop in a separate thread.

        - *data_dir* stores all of the node's data. A `MemoryDisk` stores it in memory instead.
        - *node_id*, *cluster* and *bootstrap* give an **empty** directory its identity. *bootstrap*
          maps the ids of the initial members to HOST:PORT, and must be the same on every initial
          member. The cluster serves once each of them has been heard. Without *bootstrap*, the node
          forms a one-node cluster. A later start with a different id or cluster name is refused.
        - *join* lists existing members as HOST:PORT, in a sequence or in one comma-separated
          string. A node with an empty directory then joins their cluster. The block is entered
          before the join is complete; call `joined` to wait for it. If *learner* is true, the node
          receives the log but does not vote until it is promoted.
        - *create* says whether an empty or missing directory may start a new cluster. If not, and
          without *join*, the node writes nothing and raises DataDirEmpty. By default it may if it
          has no port, or if *bootstrap* lists several members. Pass True only at the first start.
        - On later starts, *bootstrap* and *join* are only used to find members that have moved.
        - *listen* is the address for both peers and HTTP. By default the node opens no port, which
          suits only a cluster of one. Port 0 picks a free port.
        - *advertise* is the address at which other nodes reach this one, if that is not *listen*. A
          member keeps its address across restarts, unless you change *advertise*, *listen* or its
          entry in *bootstrap*.
        - *settings* holds the timeouts and limits.
        - *tls* names the node's certificate, its key and the CA to trust. All connections then use
          TLS, and the node takes its id from the certificate.
        - *access* is the path of an access control file (see docs/operate/access-control.md).
          Without it, every client may do everything.
        - *insecure* lets the node listen beyond loopback without TLS, where anyone has full access.
        - *host_names* lists further names under which clients reach a node without authentication,
          such as that of a proxy. Addresses, `localhost` and the advertised name always work.
        - *hub* connects the nodes of one program in memory, instead of through sockets.
        - *observe* is called after each step of the Raft core.

        Entering the block may raise DataDirLocked, DataDirUnwritable, StorageCorrupt, SchemaNewer,
        IdentityMismatch, PortInUse, ConfigurationInvalid, FounderDiskGone, SeedsSilent,
        DataDirEmpty, EntriesLost, Contradicted, OtherCluster, MemberRefused or MemberRemoved.

        If the node stops on its own, the body of an `async with` is cancelled. The body of a plain
        `with` goes on, and its requests raise Halted. Leaving either block raises the cause. That
        is StorageFailed or Halted after a failure, MemberRemoved if the node was removed from its
        cluster, MemberRefused if it was not allowed to join, EntriesLost if its directory is an old
        copy or not its own, or Contradicted if its cluster has lost writes.
        """
        arguments = locals()
        options = {name: arguments[name] for name in OpenOptions.__annotations__}
        opening = partial(open_node, data_dir, **options)
        return Opening(partial(own_node, opening, cls), SyncRaftStore)
