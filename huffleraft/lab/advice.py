"""Find waste, risks and departures from convention. They are reported, but fail no stage."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Final

from huffleraft.lab.calm import Calm
from huffleraft.lab.descriptions import describe_action
from huffleraft.lab.interface import AppendEntries, AppendEntriesResponse, InstallSnapshot
from huffleraft.lab.rules import Stage
from huffleraft.lab.stalls import restarts_after_refusals
from huffleraft.lab.world import Step, World

REPEATS_MAX: Final = 15
"""How often a server may repeat needless work in one calm."""

HEARTBEATS_PER_SECOND_MAX: Final = 80
TERMS_MAX: Final = 12
"""How many terms it may take to elect a leader without faults."""


def find_waste(world: World, calm: Calm | None) -> dict[str, str]:
    """Return a piece of advice for each kind of waste in a finished run, by topic."""
    advice = {}
    if twice := world.referee.applied_twice:
        advice["duplicates"] = (
            f"{twice} The network duplicates forwarded commands, and stage 6 does not allow that "
            "to have an effect."
        )
    if success := world.referee.empty_success:
        advice["empty success"] = (
            f"{success} That is safe only if it ignored the request. Figure 2 responds to an old "
            "leader with a failure."
        )
    if late := world.referee.old_term:
        advice["old term"] = (
            f"{late} That is safe if a queue in the server has delayed or dropped a message. "
            "Otherwise, it must adopt every higher term at once, and never go back."
        )
    if step := world.without_timer:
        advice["no timer"] = (
            f"After {describe_action(step)}, it has no timer set. If it is then the only server "
            "that can win an election, the cluster may never get a leader."
        )
    if calm is None or world.stage is Stage.MEMBERSHIP:  # That calm is never idle.
        return advice
    steps, seconds = world.steps[calm.first_step :], calm.milliseconds / 1000
    if (count := _resent(steps)) > REPEATS_MAX:
        advice["resends"] = (
            f"In {seconds:.0f} s without faults, the leader sent a follower {count} requests with "
            "entries that it had already acknowledged. Send only what follows its match index, and "
            "not the whole log in every heartbeat."
        )
    if (rate := _heartbeats(steps) / seconds) > HEARTBEATS_PER_SECOND_MAX:
        advice["heartbeats"] = (
            f"The leader sent a follower {rate:.0f} heartbeats a second. A few in each election "
            "timeout are enough."
        )
    if world.stage >= Stage.CRASHES and (count := _needless_saves(steps)) > REPEATS_MAX:
        advice["saves"] = (
            f"In {seconds:.0f} s without faults, a server saved an unchanged state {count} times. "
            "Each save waits for a real disk, so save only after a change."
        )
    if next(restarts_after_refusals(world.steps), None):
        advice["timers"] = (
            "A server restarts its election timer when it refuses a vote. A candidate that cannot "
            "win then delays one that can."
        )
    if calm.terms > TERMS_MAX:
        advice["elections"] = (
            f"It took {calm.terms} terms without faults to elect a leader that stayed. Draw each "
            "timeout from a wide range, well above the time between heartbeats."
        )
    return advice


def _resent(steps: Sequence[Step]) -> int:
    """Return the most requests that repeated what one follower had acknowledged."""
    acknowledged: Counter[tuple[int, int]] = Counter()
    resent: Counter[int] = Counter()
    for step in steps:
        if (got := step.action.packet) and isinstance(got.message, AppendEntriesResponse):
            key, index = (got.sender, got.message.term), got.message.match_index
            acknowledged[key] = max(acknowledged[key], index if got.message.success else 0)
        for _, to, message, _ in step.packets:
            if isinstance(message, AppendEntries) and message.entries:
                resent[to] += message.prev_log_index < acknowledged[to, message.term]
            elif isinstance(message, InstallSnapshot):
                resent[to] += message.snapshot.last_included_index <= acknowledged[to, message.term]
    return max(resent.values(), default=0)


def _heartbeats(steps: Sequence[Step]) -> int:
    """Return the most empty requests that one follower was sent."""
    sent = (packet for step in steps for packet in step.packets)
    empty = Counter(
        one.to for one in sent if isinstance(one.message, AppendEntries) and not one.message.entries
    )
    return max(empty.values(), default=0)


def _needless_saves(steps: Sequence[Step]) -> int:
    """Return the most times that one server saved what was already on its disk."""
    disks: dict[int, object] = {}
    needless: Counter[int] = Counter()
    for step in steps:
        for method, (saved, *_), _ in step.effects:
            if method == "save":
                needless[step.action.node] += disks.get(step.action.node) == saved
                disks[step.action.node] = saved
    return max(needless.values(), default=0)
