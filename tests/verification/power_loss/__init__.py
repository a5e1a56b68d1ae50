"""Checks that a node restarts with all acknowledged data after a power loss.

`recorder` records the file operations of a running `node`. From these, `disk` builds the disk
images that a power loss could leave, in which any part of the unsynced data may be missing.
`opening` opens each image and checks its contents, and `campaign` repeats this for many seeds.
"""
