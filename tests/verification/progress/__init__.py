"""What the simulators of the core, of `Replica` hosts and of nodes share to check progress.

A `watcher` sees every step, checks the `rules` for leaders, and counts `completions`. `overlap`
generates events that overlap, and `excuses` lists every exception to progress. README.md has the
bounds.
"""
