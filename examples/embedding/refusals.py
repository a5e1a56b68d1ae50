"""Logs the packets that a member refuses or cannot decode. All the examples here share this module.

A refusal may be the only sign of a wrong address, a lost journal or a second cluster. But a refused
peer sends many packets in a second, so each reason is logged only once a minute.
"""

import logging
import re
import time

from huffleraft.driver import DecodeError, Replica, now

REPEAT_AFTER = 60.0
"""The seconds after which a reason is logged again."""

REASONS_MAX = 20
"""How many different reasons are logged in that time."""

_logged_at: dict[str, float] = {}


def receive(replica: Replica, packet: bytes) -> None:
    """Pass *packet* to *replica*, and log a refusal. An empty packet only wakes the member."""
    if packet:
        try:
            replica.receive(packet, now())
        except DecodeError as error:
            log_refusal(error)


def log_refusal(error: DecodeError) -> None:
    """Log *error*, unless the same reason or too many others were logged lately."""
    for reason, moment in list(_logged_at.items()):
        if time.monotonic() >= moment + REPEAT_AFTER:
            _logged_at.pop(reason, None)
    reason = re.sub(r"\d+ bytes", "", str(error))  # cut packets must not crowd out other reasons
    if reason not in _logged_at and len(_logged_at) < REASONS_MAX:
        _logged_at[reason] = time.monotonic()
        logging.getLogger(__name__).warning("refused a packet: %.1000s", error)
