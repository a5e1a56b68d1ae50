"""The field types, with their limits, used in log entries, messages and the peer handshake."""

from __future__ import annotations

from typing import Annotated

import msgspec

from huffleraft.naming import ADDRESS_BYTES_MAX, NODE_ID

UNREADABLE = (msgspec.MsgspecError, UnicodeDecodeError, RecursionError)
"""The exceptions that a msgspec decoder raises for malformed input.

RecursionError is included because the decoder skips unknown values recursively, so deeply nested
input can exceed the recursion limit.
"""

NUMBER_MAX = (1 << 63) - 1
"""The largest term, index or round number.

It fits in a signed 64-bit integer, as used by SQLite and by other languages.
"""

MEMBERS_MAX = 1000

LEVEL_MAX = 1 << 16
"""An upper bound on all future cluster versions (see `huffleraft.node.codec.levels`)."""

MACHINE_LENGTH_MAX = 128
"""The maximum length of a state machine's name, in characters."""

Number = Annotated[int, msgspec.Meta(ge=0, le=NUMBER_MAX)]
Id = Annotated[str, msgspec.Meta(pattern=rf"\A{NODE_ID}\Z")]
Address = Annotated[str, msgspec.Meta(min_length=1, max_length=ADDRESS_BYTES_MAX)]
