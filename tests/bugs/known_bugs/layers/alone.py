"""Searches for a bug by simulating a single state machine and its database, seed after seed."""

from __future__ import annotations

from functools import partial

from tests.bugs.known_bugs.layers import nodes

look = partial(nodes.look, alone=True)
