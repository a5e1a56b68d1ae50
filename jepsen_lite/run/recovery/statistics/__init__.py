"""Pure functions that separate real failures from chance. Each rule is one function.

- `samples` classifies the result of a request, and counts them for `support.shares` to compare.
- `series` says whether a node has served enough requests for a wait to end.
- `shortfall` says whether its requests after the deadline count against it.
- `trend` says whether it is still improving.
- `excess` compares its failures with those of a control cluster, which had no faults.
"""
