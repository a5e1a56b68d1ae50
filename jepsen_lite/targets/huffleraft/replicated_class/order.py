"""Check that the calls of a run form one sequence, whatever their methods compute."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise

from jepsen_lite.targets.huffleraft.replicated_class.records import Answered, CallRecord


def in_log_order(calls: Sequence[CallRecord]) -> list[Answered]:
    """Return the calls that got a response. A query follows the command that has its index."""
    answered = [(record, record.told) for record in calls if record.told is not None]
    return sorted(answered, key=lambda call: (call[1].index, not call[0].is_command))


def check_indexes(answered: Sequence[Answered]) -> Iterator[str]:
    """Describe each call whose log index is another command's, or contradicts real-time order.

    Let N be the highest log index that any client had seen when a call was invoked. A query must
    run at index N or later, and a command must run at an index greater than N.
    """
    moments = [(record.begin_ns, False, number) for number, (record, _) in enumerate(answered)]
    moments += [(record.end_ns, True, number) for number, (record, _) in enumerate(answered)]
    latest, least = 0, dict[int, int]()
    for _, is_end, number in sorted(moments):
        record, response = answered[number]
        if not is_end:
            least[number] = latest + record.is_command
            continue
        if response.index < least[number]:
            yield (
                f"{record} ran at index {response.index}, but was invoked after a client "
                f"had seen index {least[number] - record.is_command}"
            )
        latest = max(latest, response.index)
    for (_, earlier), (record, response) in pairwise(answered):
        if record.is_command and response.index == earlier.index:
            yield f"{record} ran at index {response.index}, but so did another command"


def check_states(calls: Sequence[CallRecord], *, takes_back: bool) -> Iterator[str]:
    """Describe each call that did not find the state which the commands before it had left.

    A command with an unknown outcome may take effect once, at any point. *takes_back* says whether
    a command that raises an exception has no effect.
    """
    names = {one.number: str(one) for one in calls}
    settled = {one.number for one in calls if one.told or one.refused}
    count, last, left = 0, 0, ""
    for record, response in in_log_order(calls):
        if response.mark is None:
            continue
        here, (its_count, its_last) = f"{record} at {response.index}", response.mark
        if its_count > count and its_last in settled:
            name = names.get(its_last, "a command")
            yield f"{here} found an effect of {name}, which had failed, or ran twice"
        elif its_count <= count and response.mark != (count, last):
            yield f"{here} did not find the effect of {names.get(last, 'the last command')}"
        elif its_count == count and left and response.found not in (left, ""):
            yield f"{here} found other attributes than the last command had left"
        settled.add(its_last)
        count, last, left = its_count, its_last, response.found if its_count else ""
        if record.is_command and not (takes_back and response.raised):
            count, last, left = count + 1, record.number, response.left
