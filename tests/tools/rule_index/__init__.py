"""Generates the index of rules, docs/generated/rules.md.

The page links each rule to its code, tests, scripts and planted bugs.
`tests/test_rules.py` fails if no function cites a rule, if no test is named after it, or if the
page is out of date.
"""
