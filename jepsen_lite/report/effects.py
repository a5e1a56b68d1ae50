"""Describe the measured effect of a fault."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import msgspec

from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.report.wording import describe_amount, describe_exit, file_name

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
    "doubt": "{}",
}
"""The wording of each field of `FaultEffect` that is described on its own."""

_EFFECTS_OF_ONE: Final = {
    "bytes_held": "1 byte was held back",
    "bytes_delayed": "1 byte was delayed",
    "packets_dropped": "1 packet was dropped",
    "messages_lost": "1 message was lost",
    "messages_late": "1 message was delivered late",
    "writes_missed": "it missed 1 write",
}
"""The wording of each count in `_EFFECTS` if it is 1."""

_WHEN_FALSE: Final = {"failover": "no other node took over", "served": "writes stopped"}

_PARTS_OF_OTHERS: Final = frozenset(
    {"new_term", "old_term", "after_ms", "meanwhile", "links_hit", "half_open", "exited"}
)
_FOR_SCHEDULES: Final = frozenset({"election_ns", "only_reads"})
_FOR_CHECKS: Final = frozenset({"kept_failing"})
_DISKS_AND_CLOCKS: Final = frozenset(
    {"off_ns", "losses", "disk_writes", "disk_calls", "flipped", "clock_readings", "gap"}
)
_NOT_DESCRIBED: Final = _PARTS_OF_OTHERS | _FOR_SCHEDULES | _FOR_CHECKS | _DISKS_AND_CLOCKS


def describe_effect(fault: FaultRecord) -> str:
    """Describe the measured effect of *fault* in one line."""
    own = fault.fault.describe(fault.bit) if fault.fault else ()
    measured = "; ".join((*own, *_damage(fault), *_effects(fault)))
    if fault.did_bite or not measured:
        return measured or ("not measured" if fault.did_bite else "none")
    return f"not the intended one: {measured}"


def _damage(fault: FaultRecord) -> Iterator[str]:
    effect = fault.bit
    for node, losses in (effect.losses or {}).items():
        if (effect.disk_writes or {}).get(node) == 0:
            yield f"{node} had not written to its disk"
        else:
            yield f"{node} lost {'nothing' if losses.is_empty else describe_amount([losses])}"
    if flipped := effect.flipped:
        yield f"bit {flipped.bit} of byte {flipped.offset} in {file_name(flipped.path)} was flipped"


def _effects(fault: FaultRecord) -> Iterator[str]:
    effect = fault.bit
    for name, value in msgspec.structs.asdict(effect).items():
        if value in (None, (), {}) or name in _NOT_DESCRIBED:
            continue
        if name == "gone":
            for node, status in value.items():
                if node not in (effect.losses or ()):
                    own = fault.fault.describe_exit(status) if fault.fault else None
                    yield f"{node} {own or describe_exit(status)}"
        elif name == "new_leader":
            term = "" if effect.new_term is None else f" of term {effect.new_term}"
            after = "" if effect.after_ms is None else f" after {effect.after_ms:,} ms"
            old = f" (the old term was {effect.old_term})" if term else ""
            yield f"a poll showed {value} as leader{term}{after}{old}"
        elif name in _WHEN_FALSE:
            yield from () if value else (_WHEN_FALSE[name],)
        elif name == "removed":
            cut = f" while {', '.join(effect.meanwhile)} was active" if effect.meanwhile else ""
            yield f"{value} was removed{cut}"
        elif name in _EFFECTS_OF_ONE and value == 1:
            yield _EFFECTS_OF_ONE[name]
        else:
            text = ", ".join(map(str, value)) if isinstance(value, tuple) else value
            wording = _EFFECTS.get(name, name.replace("_", " ") + ": {}")
            yield wording.format(f"{text:,}" if type(text) is int else text)
