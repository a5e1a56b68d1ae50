"""Reduces the moves of a failed schedule to a short script that ends in the same violation.

It leaves out moves, and replaces those whose order does not matter with the command `stabilize`.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import takewhile
from typing import Any

from huffleraft.core.invariants import InvariantViolation
from huffleraft.scripts.cluster import CoreCluster
from tests.verification.properties.reigns.moves import Move, Player
from tests.verification.properties.reigns.script import AnnotatedCluster

MOST_MOVES = 400_000
"""How many moves the attempts may make in all, which takes about half a minute."""

GAVE_UP = "The shrinker gave up, so many of these commands may be needless. Try another seed."


NewCluster = Callable[[type[CoreCluster]], Any]
"""Returns a cluster of the given class, with the checks that the moves are to fail."""


def shrink(
    new_cluster: NewCluster, moves: list[Move], name: str
) -> tuple[AnnotatedCluster, InvariantViolation] | None:
    """Return a cluster that has recorded few of *moves*, and its violation of *name*.

    Return None if the moves alone do not repeat that violation.
    """
    shrinker = _Shrinker(new_cluster, moves, name)
    if not shrinker.repeats(Player(new_cluster(CoreCluster)), moves):
        return None
    shrinker.leave_out()
    shrinker.stabilize_stretches()
    shrinker.leave_out()
    cluster = new_cluster(AnnotatedCluster)
    if shrinker.has_given_up:
        cluster.remarks.append(GAVE_UP)
    violation = shrinker.repeats(Player(cluster), shrinker.moves)
    return violation and (cluster, violation)


class _Shrinker:
    def __init__(self, new_cluster: NewCluster, moves: list[Move], name: str) -> None:
        self.new_cluster, self.moves, self.name = new_cluster, moves, name
        self.budget, self.has_given_up = MOST_MOVES, False

    def repeats(self, player: Player, moves: list[Move]) -> InvariantViolation | None:
        """Make *moves*, and return their violation if it has the right name."""
        try:
            player.replay(moves)
            if player.cluster.check_invariants:
                player.cluster.check()
        except InvariantViolation as violation:
            return violation if violation.name == self.name else None
        except Exception:  # noqa: BLE001 - a changed core may raise anything
            return None
        return None

    def leave_out(self) -> None:
        """Leave out all moves of one kind, and then ever shorter stretches, until nothing helps."""
        before = None
        while before != len(self.moves):
            before = len(self.moves)
            for verb in sorted({move.verb for move in self.moves}):
                self.attempt([move for move in self.moves if move.verb != verb])
            for node in sorted({move.node for move in self.moves}):
                self.attempt([move for move in self.moves if move.node != node])
            length = len(self.moves) // 2
            while length:
                self.leave_out_stretches(length)
                length = length * 2 // 3

    def leave_out_stretches(self, length: int) -> None:
        end = len(self.moves)
        while end >= length:
            is_shorter = self.attempt(self.moves[: end - length] + self.moves[end:])
            end = min(end - (length if is_shorter else length // 3 + 1), len(self.moves))

    def stabilize_stretches(self) -> None:
        """From each place, replace the longest stretch of deliveries and flushes that can be."""
        start = 0
        while start < len(self.moves):
            quiet = takewhile(lambda move: move.verb in ("deliver", "flush"), self.moves[start:])
            for end in range(start + len(list(quiet)), start + 1, -1):
                side = sorted({move.node for move in self.moves[start:end]})
                one = Move("stabilize", side[0], (side,))
                if self.attempt([*self.moves[:start], one, *self.moves[end:]]):
                    break
            start += 1

    def attempt(self, moves: list[Move]) -> bool:
        """Keep *moves* if they end in the same violation, and return whether they do."""
        if self.budget <= 0:
            self.has_given_up = True
            return False
        player = Player(self.new_cluster(CoreCluster))
        violation = self.repeats(player, moves)
        self.budget -= len(player.moves)
        if violation is None or len(player.moves) > len(self.moves):
            return False
        self.moves = player.moves
        return True
