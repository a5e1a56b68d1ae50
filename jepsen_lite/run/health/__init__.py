"""The one place that decides whether a target works as it did before its faults.

`target.TargetHealth.judge` is the rule. The gate between faults, the trials of a sweep and the end
of a run decide only when to apply it. It asks for this evidence in turn, against one `Clock`:

1. `requests`: writes succeed.
2. `readiness`: each node is ready, listens, and responds.
3. `run.workers`: the jobs are finished, and each node without clients does its part.
4. `reliability`: each node with clients serves about as reliably as before the first fault.
"""
