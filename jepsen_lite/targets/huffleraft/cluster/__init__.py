"""Run a huffleraft cluster of real processes, behind a proxy that can inject network faults.

    async with Cluster.start(ClusterConfig(), run_folder) as cluster:
        await cluster.ready(within=20.0)
        leader = cluster.leader()
        await cluster.kill([leader])
        await cluster.restart([leader])

`Cluster.start` starts the proxy and then all nodes at once, each on a port that the operating
system picks. It waits for each node's `ready` line instead of sleeping for a fixed time. Nodes
advertise only the proxy's addresses to their peers and to clients.

Inspecting the cluster:

- `addresses` maps each node ID to its advertised host:port on the proxy, which clients use.
- `nodes` maps each node ID to its `NodeProcess`, which has `state` (UP, PAUSED or DOWN), `boot`,
  `pid`, `port`, `log` and `data_dir`. `port` is the node's real port, used only by the proxy and
  the harness.
- `transport` specifies how to connect to nodes: over plain TCP, or over TLS with credentials.
- `now()` returns the nanoseconds since the run started. The history, the fault journal and the
  status samples all use this clock.
- Three methods use the latest status polls, and return None if the answer is unknown:
  - `leader()` returns the leader with the highest term.
  - `voters()` returns a set of voters if a majority of those voters report that same set.
  - `configuration()` returns the leader's current configuration.
- `samples` holds every `StatusSample` so far, in chronological order. The `leaders` and `agreement`
  checks and the report's leader timeline are based on these samples.
- `final_statuses()` polls each running node once more, including its state hash.
- `unexpected_ends` lists the nodes that exited unexpectedly, with their exit codes and last log
  lines. The `alive` check reports them.

Injecting faults and changing the membership:

- `proxy` is the `Proxy`, which cuts, heals and delays links and reports
  traffic.
- `kill(ids)`, `restart(ids)`, `pause(ids)` and `resume(ids)` act on all the given nodes at once.
- `add()` starts a new node with the next ID and its own proxy address. The node asks to join.
- `let_leave(id)` declares that a node is about to be removed, so that its exit with code 19 is
  expected. `condemn(id)` kills a node permanently. `retire(id)` forgets a node that has exited and
  deletes its data.

Waiting and stopping:

- `ready(within=seconds)` waits until there is a leader and every node reports that it is ready. On
  timeout it raises `ClusterNotReady`, which names the nodes that were not ready.
- `settled(within=seconds)` waits until every node is a voter, is ready, and has caught up with the
  leader's commit index. It returns the elapsed nanoseconds, or None on timeout. The `progress`
  check uses this result.
- `stop()` sends SIGTERM to all nodes and kills any that do not exit. Leaving the context calls it.

The cluster writes these files to the run folder, so that the run can be checked again later:

- `statuses.jsonl` has one `StatusSample` per line (see `read_statuses`).
- `processes.jsonl` has one `ProcessEvent` per line (see `read_processes`), for each time a node
  started, became ready or exited.
- `harness.jsonl` has the same kind of records for the harness and the proxy.
- `proxy.json` is the proxy's final report of connections and bytes per link.
- `nodes/<id>/log` and `nodes/<id>/data/` are each node's log output and data directory.
"""
