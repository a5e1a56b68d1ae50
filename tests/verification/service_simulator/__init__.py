"""Runs whole nodes and their callers under planned changes and faults, in simulated time.

`presets` turns a seed into a `Plan`: a place, some callers, some changes and some faults. `run`
carries it out. Each check is a promise of the manual, and asks `conditions` whether that promise
applies at the moment. tests/README.md lists the checks.
"""
