"""The faults that are injected into huffleraft, on top of `jepsen_lite.nemeses`.

- `RaftNemesis` injects faults until the time limit and returns a `NemesisOutcome`. If a kind has
  had no effect by then, the nemesis keeps going, by default for up to 50% of the limit.
- `injected` is a context manager that injects a single `Kill`, `Pause`, `Cut`, `Delay` or
  `Transfer` for the duration of a block.
- `WantedMembers` drives the cluster toward a desired membership. A membership change is never
  undone. If one is interrupted, `WantedMembers.finish` completes it at the end of the run.

Node statuses show more of a fault's effect than the network and the kernel do. A fault aimed at the
leader must result in a new leader in a higher term, and is extended until it does. A membership
change must be reported by a majority of the new voters.
"""
