"""The checkers of background jobs. docs/jepsen-lite/models.md describes the operations.

`listings` parses what the clients saw, `unfinished` decides what became of the jobs that did not
finish, and `check` has a checker for each guarantee.
"""
