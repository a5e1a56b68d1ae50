"""Deterministic simulation: run a whole cluster in one process, repeatably from a seed.

    plan = Plan(seed=7, simulated=True)
    await simulate_in_subprocess(plan, folder, print)  # writes an ordinary run folder
    first_difference(folder, another)                  # None if two runs behaved identically

The nodes and the harness run their real code, including the peer protocol and HTTP. Only the
operating system underneath them is replaced:

- `system` and `machine_clock` replace the clocks and the sources of randomness.
- `sockets` replaces TCP sockets, and `network` delays or cuts their traffic.
- `disk` is an in-memory disk that is sometimes slow or full.
- `node` and `incarnation` replace processes.
- `loop` is an event loop whose clock jumps straight to the next timer.
- `ordering` keeps memory addresses from deciding the order of tasks.

The simulated code must not act in the order of a set of strings or objects, because that order
differs between processes. Sort the set, or use a dict. `make search ONLY=twice` checks this.

`run` assembles these parts. `subprocesses` starts runs and compares them. `values` is a faster mode
that also skips the encoding of peer frames and HTTP.

TLS and threads are not simulated, and without threads there is no SQLite.
`tests/verification/node_simulator` simulates nodes that do use SQLite.
"""
