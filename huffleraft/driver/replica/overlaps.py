"""Finds out whether two processes with one node id have run at the same time.

Arrival times cannot show that, because a process's packets may arrive long after it has exited. So
both are sent a challenge that is made from their two nonces. A process that answers it was running
after both had started. If both answer, they overlapped, whatever the network delayed or repeated.
"""

from __future__ import annotations

from collections import deque
from typing import Final

from huffleraft.driver.replica.packets import Greeting, Packet

_ANSWERS_MAX: Final = 16


def challenge_for(first: int, second: int) -> int:
    """Return the challenge for the processes with these two nonces."""
    return first ^ second


class Overlaps:
    """The latest answers from the processes that use one node id."""

    def __init__(self) -> None:
        self._answers: deque[tuple[int, int]] = deque(maxlen=_ANSWERS_MAX)  # (nonce, challenge)

    def learn(self, packet: Packet) -> None:
        """Take note of *packet*, if it answers a challenge."""
        body, sender = packet.body, packet.sender
        if isinstance(body, Greeting) and body.challenge and not body.wants_answer:
            answer = sender.passport.nonce, body.challenge
            if answer not in self._answers:
                self._answers.append(answer)

    def ran_together(self, first: int, second: int) -> bool:
        """Return whether the processes with these nonces have both answered their challenge."""
        challenge = challenge_for(first, second)
        return (first, challenge) in self._answers and (second, challenge) in self._answers
