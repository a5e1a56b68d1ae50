"""What a run uses of the machine that it runs on.

`cluster` runs the nodes' processes. `networks` connects them through a `proxy` or in `namespaces`.
`disks` gives them disks that can lose power, and `clocks` their own wall clocks. `cleanup` removes
what earlier runs left behind. `probe` finds out what this machine allows. Where FUSE does not
work, `traced_disks` provides the disks by `tracing` the nodes. `forking` restarts nodes quickly.
"""
