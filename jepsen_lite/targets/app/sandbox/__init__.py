"""Runs one process of an application, so that it can harm nothing outside its copy.

The `launcher` is the node's command, and stays on the machine's network. Its child enters a `view`
of the files and a network without any route, where the `relay` gives it just the run's ports.
"""
