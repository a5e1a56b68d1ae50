"""The runtime, which connects the pure Raft core to storage, a network and timers.

One anyio task runs the main loop, which steps the core and never awaits within an iteration. Other
tasks wait for the disk, the peers and the clock, and then wake it. The driver holds each message
until the write that it depends on is durable, so the runtime may send whatever the driver yields.

docs/learn/reading-the-code.md has a tour, with a diagram. Read these modules first:

1. `node` starts and stops the tasks.
2. `main_loop` is one iteration.
3. `host` passes events to the driver, and passes on its messages and results.
4. `log_writer` makes the driver's writes durable.
5. `applier` applies committed entries, and responds to clients.

The packages can wait until you need them. `requests` queues and forwards the clients' requests,
`peers` is the TCP network, `snapshots` transfers snapshots, and `state_check` compares states.

Labels such as O1 and W13 refer to the rules in docs/generated/rules.md. Numbered design decisions
are in docs/decisions.
"""
