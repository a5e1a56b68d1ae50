"""`At`, which tells a method of a replicated class the log index and the time of its command.

This class must stay in this module. A user's `save` method may pickle a state that contains an
`At`, and data directories and snapshots then contain the module's name.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import ClassVar

import msgspec


@dataclass(frozen=True, slots=True)
class At:
    """The log index and the time of a command."""

    index: int = 0
    """A log index that only this command has.

    Each command has a higher index than the previous one, so it can serve as a unique id. The
    indexes are not consecutive.
    """
    time: float = 0.0
    """The cluster's time, in seconds since the first command.

    It never decreases, but it falls further behind real time with each change of leader.
    """
    _timestamp: float | msgspec.UnsetType = field(default=msgspec.UNSET, repr=False)
    # `_timestamp` is unset below cluster version 5. msgspec omits unset fields, so a stored `At`
    # then has the same encoding as in older releases.

    FILLED_IN: ClassVar[At]
    """The default value for an `At` parameter. Callers omit the argument; the node supplies it."""

    @property
    def timestamp(self) -> float:
        """The Unix time on the leader's clock, to store or to display. It never decreases.

        Raises AttributeError below cluster version 5. Older releases do not have this attribute, so
        they raise the same error.
        """
        if self._timestamp is msgspec.UNSET:
            raise AttributeError(
                "At.timestamp needs cluster version 5; run `huffleraft cluster upgrade`"
            )
        return self._timestamp


At.FILLED_IN = At()
