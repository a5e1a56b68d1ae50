"""Checks that the TLA+ specification allows every step that the core takes in a simulation.

`scenarios` and `recording` produce the traces, and TLC validates them. `corruption` and `detection`
show that the check can fail, using altered traces and planted bugs.
"""
