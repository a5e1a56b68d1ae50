"""Test nodes that speak Maelstrom's protocol, in any language. See docs/jepsen-lite/maelstrom.md.

A node reads JSON messages from its stdin and writes them to its stdout. The harness is the network.

- `protocol` defines the messages and the error codes.
- `pipes` reads and writes the lines of a node, and `connection` validates them.
- `router` delivers messages, applies network faults and counts the traffic.
- `services` contains the key-value stores that nodes may use.
- `client` sends requests, `workloads` chooses them, and `arrivals` decides when.
- `base` is the workloads' base class, and `kafka` is the workload that needs its own module.
- `cluster` starts the nodes, and `mistakes` describes what they do wrong.
- `figures` computes the message counts and the latencies.
- `options` validates the user's choices, `target` takes them, and `run` assembles a run.

Nodes cannot be given other names. Their stderr and messages go to files, and are not printed while
they run.
"""

from jepsen_lite.targets.maelstrom.target import Maelstrom

__all__ = ["Maelstrom"]
