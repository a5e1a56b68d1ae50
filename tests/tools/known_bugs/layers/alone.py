"""The simulator of a single state machine and its database, run on consecutive seeds."""

from __future__ import annotations

from functools import partial

from tests.tools.known_bugs.layers import nodes

look = partial(nodes.look, alone=True)
