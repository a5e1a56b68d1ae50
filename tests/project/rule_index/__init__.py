"""Generates docs/generated/rules.md, the index of the Raft rules that the project implements.

The page links each rule to its code, tests, scripts and planted bugs. `tests/project/test_rules.py`
fails if the page is out of date, or if a rule lacks a function that cites it or a test named after
it.
"""
