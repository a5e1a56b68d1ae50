"""The twelve checks of a run with huffleraft's own workload.

Suggested reading order: `run_data` (the input), `demands` (the minimum load and faults), the module
of each check, `checks`.
"""
