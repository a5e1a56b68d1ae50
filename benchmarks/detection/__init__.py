"""A benchmark of how many bugs the default run of jepsen-lite catches.

See docs/jepsen-lite/detection.md.
"""
