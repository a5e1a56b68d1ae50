"""Where the policies keep their state.

A server is one value, so that state is in fields of its role, which are called notes. The rules
neither read nor write a note. They only discard it together with the role.

- ``Progress.pace``: a `Pace`, once the peer has acknowledged an append large enough to measure.
- ``Progress.retention``: a `Retention`, once this leader has sent the peer a snapshot.
- ``Progress.stalled_checks``: the quorum checks, since the peer last advanced, at which it had
  responded but lacked entries.
- ``Progress.doubted_checks``: for how many more checks an open stream does not count as advancing.
- ``Follower.skips``: the election timeouts that the server has yet to sit out.
- ``Leader.disk_witness``: the oldest write that was not durable at the last quorum check.
- ``Leader.stalled_checks``: how many further checks have found that same write pending.
"""

from __future__ import annotations

from collections.abc import Mapping

from huffleraft.core.state import Leader, Progress, Server
from huffleraft.core.types import NodeId, replace


def with_notes(server: Server, role: Leader, changed: Mapping[NodeId, Progress]) -> Server:
    """Return *server* as the leader *role*, with the *changed* records of its peers."""
    table = tuple([(peer, changed.get(peer, progress)) for peer, progress in role.progress])
    return replace(server, role=replace(role, progress=table))
