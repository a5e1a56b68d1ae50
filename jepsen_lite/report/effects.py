"""Describe the measured effect of a fault."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import msgspec

from jepsen_lite.machine.cluster.process_events import SIGKILL, exit_code
from jepsen_lite.machine.disks.values import Trouble
from jepsen_lite.nemeses.faults import ClockJump, DiskTrouble, Terminate
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.report.wording import count, describe_amount, describe_exit, file_name

_EFFECTS: Final = {
    "bytes_held": "{} bytes were held back",
    "bytes_delayed": "{} bytes were delayed",
    "packets_dropped": "{} packets were dropped",
    "messages_lost": "{} messages were lost",
    "messages_late": "{} messages were delivered late",
    "kept_down": "{} stayed down",
    "description": "{}",
    "stood_still": "paused {}",
    "handed_to": "leadership was transferred to {}",
    "behind": "{} needed entries that the leader had compacted",
    "joined": "{} became a voter",
    "voters": "the voters were then {}",
    "kept_answering": "{} kept answering",
    "unstarted": "{} had not started",
    "writes_missed": "it missed {} writes",
}
"""The wording of each field of `FaultEffect` that is described on its own."""

_WHEN_FALSE: Final = {"failover": "no other node took over", "served": "writes stopped"}

_PARTS_OF_OTHERS: Final = frozenset({"new_term", "old_term", "after_ms", "meanwhile", "links_hit"})
_FOR_SCHEDULES: Final = frozenset({"election_ns", "only_reads"})
_DISKS_AND_CLOCKS: Final = frozenset(
    {"off_ns", "losses", "disk_writes", "disk_calls", "flipped", "clock_readings", "gap"}
)

_TROUBLES: Final = {
    Trouble.FULL: ("write", "refused"),
    Trouble.FAILING_SYNC: ("sync", "failed"),
    Trouble.SLOW: ("sync", "delayed"),
}


def describe_effect(fault: FaultRecord) -> str:
    """Describe the measured effect of *fault* in one line."""
    measured = "; ".join((*_disk_and_clock_effects(fault), *_effects(fault)))
    if fault.did_bite or not measured:
        return measured or ("not measured" if fault.did_bite else "none")
    return f"not the intended one: {measured}"


def _disk_and_clock_effects(fault: FaultRecord) -> Iterator[str]:
    effect = fault.bit
    for node, losses in (effect.losses or {}).items():
        if (effect.disk_writes or {}).get(node) == 0:
            yield f"{node} had not written to its disk"
        else:
            yield f"{node} lost {'nothing' if losses.is_empty else describe_amount([losses])}"
    if isinstance(fault.fault, DiskTrouble) and effect.disk_calls is not None:
        noun, verb = _TROUBLES[fault.fault.trouble]
        yield f"the disk {verb} {count(effect.disk_calls, noun)}"
    if flipped := effect.flipped:
        yield f"bit {flipped.bit} of byte {flipped.offset} in {file_name(flipped.path)} was flipped"
    if isinstance(fault.fault, ClockJump):
        for node, offset in fault.fault.seconds:
            jump = f"{abs(offset):,.6g} s {'forward' if offset > 0 else 'back'}"
            read = "read" if (effect.clock_readings or {}).get(node) else "was not seen to read"
            yield f"the clock of {node} jumped {jump}, and {node} {read} it"


def _effects(fault: FaultRecord) -> Iterator[str]:
    effect = fault.bit
    for name, value in msgspec.structs.asdict(effect).items():
        if value in (None, (), {}) or name in _PARTS_OF_OTHERS | _FOR_SCHEDULES | _DISKS_AND_CLOCKS:
            continue
        if name == "gone" and isinstance(fault.fault, Terminate):
            late = f"was killed, because it had not exited after {fault.fault.grace:g} s"
            for node, status in value.items():
                yield f"{node} " + (
                    late if status == -SIGKILL else f"exited with {exit_code(status)}"
                )
        elif name == "gone":
            exits = {node: one for node, one in value.items() if node not in (effect.losses or ())}
            yield from (f"{node} {describe_exit(status)}" for node, status in exits.items())
        elif name == "new_leader":
            term = "" if effect.new_term is None else f" of term {effect.new_term}"
            after = "" if effect.after_ms is None else f" after {effect.after_ms:,} ms"
            old = f" (the old term was {effect.old_term})" if term else ""
            yield f"{value} became leader{term}{after}{old}"
        elif name in _WHEN_FALSE:
            yield from () if value else (_WHEN_FALSE[name],)
        elif name == "removed":
            cut = f" while {', '.join(effect.meanwhile)} was active" if effect.meanwhile else ""
            yield f"{value} was removed{cut}"
        else:
            text = ", ".join(map(str, value)) if isinstance(value, tuple) else value
            wording = _EFFECTS.get(name, name.replace("_", " ") + ": {}")
            yield wording.format(f"{text:,}" if type(text) is int else text)
