"""The parts of the computer that a run uses: its processes, network, disks and clocks.

Here, a machine is a computer with its operating system. State machines are in
`huffleraft.node.machine`.

`cluster` runs the nodes' processes. `networks` connects them through a `proxy` or in `namespaces`.
`disks` gives them disks that can lose power, and `clocks` their own wall clocks. `cleanup` removes
what earlier runs left behind. `probe` finds out what this machine allows. Where FUSE does not
work, `traced_disks` provides the disks by `tracing` the nodes. `forking` restarts nodes quickly.
"""
