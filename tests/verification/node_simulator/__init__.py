"""Simulates whole nodes in virtual time, on databases that crash, fill up and fail.

The runtime, the store and the state machine are the real ones. Only time, randomness, threads and
the network are replaced. Limits are small, so queues and caches fill and drain repeatedly.

The checks keep their own records instead of trusting the nodes: `records` tracks what was written
and when, `attempts` the outcome of each write, and `clients` the expected value of each key.
`quiet` looks for leaks once requests have stopped. `oracle` compares every result with a reference
model, while `random_clients` use every operation. `lease_clocks` checks when leases expire, and
`limits` lists the limits that a long run must reach.
"""
