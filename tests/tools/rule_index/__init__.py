"""Generates docs/generated/rules.md, which links each rule to its code, tests, scripts and planted bugs.

`tests/test_rules.py` fails if no function cites a rule, if no test is named after it, or if the
page is out of date.
"""
