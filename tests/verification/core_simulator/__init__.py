"""Simulates clusters of Raft cores in virtual time, with random network faults and disk crashes.

    from tests.verification.core_simulator.running import Judge, Tally, run
    finding = run(seed, cpu_seconds, Judge.HISTORY)  # or INVARIANTS, or BOTH

`run` simulates `seed`, `seed + 1` and so on. It returns the first failure, or None when the CPU
time is used up. Pass `tally=Tally()` to collect statistics. Importing this package does not import
the core, so a bug can be planted before `run` is imported.

Read the modules in this order: `conditions`, `machine` and `cluster` (the servers and their
environment); `operations`, `requests` and `clients` (the workload and its history); `faults`,
`healing` and `judging`; `simulation` (one run) and `running` (many); `progress` (a run in which
most faults never heal).
The event queue is in `tests.verification.timeline`.
"""
