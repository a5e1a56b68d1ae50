"""The kind `every-message`. A run supplies its series, which needs the clients and the checkers."""

from typing import Final

from jepsen_lite.nemeses.kinds import Kind
from jepsen_lite.nemeses.messages.record import EVERY_MESSAGE
from jepsen_lite.nemeses.obstacles import needs_of
from jepsen_lite.nemeses.tracks import Track

SWEEP: Final = Kind(
    EVERY_MESSAGE,
    Track.PROCESSES,
    aim=lambda _view, _rng: None,
    takes=lambda size: size,
    obstacle=needs_of(EVERY_MESSAGE),
    alone=True,
)
