"""The execution of one run.

`launch` turns a user's arguments into a run, and returns its `result`. `thorough` combines several
runs into one verdict.

`stages` has the sequence that every run follows, and `target_run` fills it in for any target.
`progress` describes a run while it lasts, and `bypasses` notices nodes that avoid the proxy.
`readiness` waits for the nodes, `disk_use` looks after their disks, and `clock_trial` their clocks.
"""

from jepsen_lite.run.stages import Run as Run
