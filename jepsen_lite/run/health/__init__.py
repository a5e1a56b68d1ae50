"""The one place that decides whether the nodes of a target work.

`target.TargetHealth.require` is the rule. The gate between faults, the trials of a sweep and the
end of a run all call it, and decide only when. It asks for three kinds of evidence in turn:

1. `readiness`: each node is ready, listens, and responds.
2. `reliability`: each node with clients serves about as reliably as before the first fault.
3. `background`: the jobs are finished, and each node without clients does its part.

`writes` has the waits for the cluster as a whole. `cause` explains a failure.
"""
