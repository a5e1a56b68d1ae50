"""The `huffleraft kv` command.

There is no interactive shell.
"""
