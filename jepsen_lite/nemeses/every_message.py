"""The fault `every-message`. A run supplies its series, which needs clients and checkers."""

from typing import Final

from jepsen_lite.nemeses.messages.record import EVERY_MESSAGE
from jepsen_lite.nemeses.obstacles import series_kind

SWEEP: Final = series_kind(EVERY_MESSAGE, None)
