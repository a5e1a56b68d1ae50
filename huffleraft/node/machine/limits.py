"""Limits that affect the result of a command, and so must be the same on every node.

Nodes with different limits would reach different states. These limits are therefore constants of
the command format, not settings, and changing one requires a new format version. The settings that
a node may choose for itself, such as its cache size, are in `memtable.Bounds` and never affect a
result.
"""

from __future__ import annotations

from typing import Final

FORMAT_VERSION: Final = 1
"""The format version of commands, queries and their results, stored in their first byte.

A command with an unknown version indicates corruption. A rolling upgrade cannot cause it, because a
node is never given a format that it does not know:

- A leader uses a format only if the protocol version of its peers supports that format.
- A database that holds a newer format has a newer schema version, so older releases refuse to open
  the database.
"""

SESSIONS_MAX: Final = 16_384
"""The maximum number of sessions. Beyond it, the least recently used session is evicted.

A session with a typical result takes about 400 bytes of memory on every node, so this many sessions
take 7 MB. A cluster would reach its maximum throughput with fewer active clients than this. The
limit is still low enough that a node can read all sessions at startup, and include them all in the
state hash.
"""

ANSWER_BYTES_MAX: Final = 64 << 20
"""The limit on the total size of the results saved in sessions.

Beyond this limit, the least recently used sessions are evicted. A result can be large: a failed
compare-and-set returns the key's current value, which may be 1 MiB. Without the limit, 16,384 such
results could take 16 GiB. The limit leaves room for about 63 of them.
"""

OWNER_LENGTH_MAX: Final = 256
"""The maximum length of the name of a session's owner, in characters."""

INTEGER_MAX: Final = (1 << 63) - 1
"""The largest index, version or sequence number. It fits a signed 64-bit database column."""
