"""Disks that can lose power on a machine without FUSE.

A node keeps its real directory, and `jepsen_lite.machine.tracing` repeats its calls on the model.
Each of its commands starts with `entry`, which asks the node's `drive` to trace it. The `server`
passes the kernel's reports on to the drives. `outsiders` copies what other processes have written.
"""
