"""Holds only `At`, because users' pickles name its module.

The parts of a node's state machines are in `huffleraft.node.machine`.
"""
