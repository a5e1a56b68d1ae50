"""Short descriptions of runs, faults and operations, for the page and for the terminal."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from jepsen_lite.history import Operation
from jepsen_lite.machine.disks.values import Losses
from jepsen_lite.nemeses.journal import FaultRecord, longest_holds
from jepsen_lite.outcome.gaps import LONG_CUTS, Gap
from jepsen_lite.outcome.wording import gap_rows
from jepsen_lite.report.data import ReportData, category, is_final, outcome, took_ms
from jepsen_lite.support.values import counted, join_names, printable, readable_json

OUTCOMES: Final = {"ok": "ok", "fail": "failed", "info": "outcome unknown"}

CATEGORIES: Final = {
    "write": "write or other, ok",
    "read": "read, ok",
    "fail": "failed: no effect",
    "info": "outcome unknown",
}

_ITEMS_MAX: Final = 8
_END_ITEMS: Final = 3
"""Of a list with more than `_ITEMS_MAX` items, this many are shown at each end."""
_DETAILS_MAX: Final = 6

# How many characters are shown of each kind of text.
PHRASE_MAX: Final = 100
_LIST_MAX: Final = 200
_TEXT_MAX: Final = 60
_DICT_MAX: Final = 160
_END_ITEM_MAX: Final = 24
_DETAIL_MAX: Final = 30
_FILE_NAME_MAX: Final = 100

_NOT_DETAILS: Final = frozenset({"node", "final"})


def clip(text: str, limit: int = _TEXT_MAX) -> str:
    """Return *text*, or its first *limit* characters and an ellipsis if it is longer."""
    return text if len(text) <= limit else f"{text[:limit]}..."


def file_name(path: str) -> str:
    """Return *path* without control characters, and without its middle if it is long."""
    text, half = printable(path), _FILE_NAME_MAX // 2
    return text if len(text) <= _FILE_NAME_MAX else f"{text[:half]}...{text[-half:]}"


def duration(time_ns: int) -> str:
    """Format a duration in milliseconds, or in seconds if it is that long."""
    return seconds(time_ns) if time_ns >= 10**9 else f"{max(time_ns // 10**6, 1)} ms"


def seconds(time_ns: int, digits: int = 1) -> str:
    """Format a time or duration in seconds."""
    return f"{time_ns / 1e9:.{digits}f} s"


def milliseconds(latency: float) -> str:
    """Format a *latency* that is given in milliseconds."""
    if latency < 1:
        return f"{latency:,.2f} ms"
    return f"{latency:,.1f} ms" if latency < 100 else f"{latency:,.0f} ms"


def figure(value: object) -> str:
    """Format a measurement, which is a number or a text."""
    if isinstance(value, float):
        return f"{value:,.2f}" if abs(value) >= 1 else f"{value:.3g}"
    return f"{value:,}" if type(value) is int else str(value)


def brief(value: object) -> str:
    """Format *value* as JSON. Of a long list, show only both ends and the length."""
    if isinstance(value, dict):
        items = (f"{readable_json(str(key))}: {brief(one)}" for key, one in value.items())
        return clip(f"{{{', '.join(items)}}}", _DICT_MAX)
    if not isinstance(value, list | tuple):
        return clip(readable_json(value))
    if len(value) <= _ITEMS_MAX:
        return clip(f"[{', '.join(map(brief, value))}]", _LIST_MAX)
    ends = value[:_END_ITEMS], value[-_END_ITEMS:]
    first, last = (", ".join(clip(brief(one), _END_ITEM_MAX) for one in end) for end in ends)
    return f"[{first}, ..., {last}] ({len(value):,} elements)"


def describe_subject(data: ReportData) -> list[str]:
    """Return phrases that name what was tested, such as the target, its version and the seed."""
    settings = data.settings
    if not data.is_run:
        return [data.name, f"{settings['model']} model"]
    target, version = str(settings["target"]), str(settings.get("version", ""))
    nodes = settings.get("nodes", len(data.nodes))
    phrases = (
        version if version.lower().startswith(target.lower()) else f"{target} {version}".strip(),
        settings.get("plant", "none") != "none" and f"planted bug {settings['plant']}",
        "replicated_class" in settings and f"class {settings['replicated_class']}",
        "workload" in settings and f"{settings['workload']} workload",
        isinstance(nodes, int) and counted(nodes, "node"),
        "seed" in settings and f"seed {settings['seed']}",
        bool(settings.get("simulated")) and "simulated",
    )
    return [phrase for phrase in phrases if isinstance(phrase, str)]


def describe_faults(data: ReportData) -> str:
    """Return a sentence that counts the faults that had an effect. Each step counts as one."""
    if not data.faults:
        return "No faults were injected."
    effective = Counter(one.name for one in data.faults if one.did_bite)
    names = ", ".join(
        f"{name} ({times})" if times > 1 else name for name, times in sorted(effective.items())
    )
    share = f"{effective.total()} of {counted(len(data.faults), 'fault')} reached the system"
    return f"{share}: {names}." if names else f"{share}."


def describe_holds(faults: Sequence[FaultRecord], gaps: Iterable[Gap]) -> Iterator[str]:
    """Yield the sentences that show whether the system had time to notice its cuts and pauses."""
    held = longest_holds(faults)
    if times := ", ".join(f"{name} {time:.1f} s" for name, time in sorted(held.items())):
        start = "No failover was timed in a cut or a pause, so the system may have noticed none."
        if slowest := max(one.bit.failover_ms or 0 for one in faults):
            start = f"The slowest failover in a cut or a pause took {slowest / 1000:.1f} s."
        yield f"{start} Held for up to: {times}."
    yield from gap_rows(gap for gap in gaps if gap.subject == LONG_CUTS)


def describe_amount(losses: Sequence[Losses]) -> str:
    """Return a phrase on how many bytes and names are in *losses*, which must not all be empty."""
    files = [file for one in losses for file in one.files if not file.only_name]
    names, omitted = sum(len(one.names) for one in losses), sum(one.omitted for one in losses)
    attributes = sum(name.change == "attributes" for one in losses for name in one.names)
    size = sum(one.lost for one in files)
    parts = (
        size and counted(size, "byte"),
        files and not size and counted(len(files), "file change"),
        names > attributes and counted(names - attributes, "directory change"),
        attributes and counted(attributes, "attribute change"),
        omitted and counted(omitted, "further change"),
    )
    return join_names([part for part in parts if isinstance(part, str)] or ["a name"], "and")


def name_fault(fault: FaultRecord) -> str:
    """Return the name and the target of *fault*."""
    return f"{fault.label} of {', '.join(fault.target)}" if fault.target else fault.label


def describe_fault(fault: FaultRecord) -> str:
    """Describe a fault: its name, its target, its period and whether it had an effect."""
    end = "the end of the run" if fault.end_ns is None else seconds(fault.end_ns)
    effect = "" if fault.did_bite else ", without an effect"
    return f"{name_fault(fault)}, from {seconds(fault.begin_ns)} to {end}{effect}"


def describe_exit(status: int) -> str:
    """Describe how a process exited. A negative *status* means that a signal killed it."""
    return "was killed" if status < 0 else f"exited with status {status}"


def describe_steps(operation: Operation) -> list[str]:
    """Describe each step of a transaction, with the result of its reads if they are known."""
    is_ok = outcome(operation) == "ok"
    steps = steps_of(((is_ok and operation.completion) or operation.invoke).value)
    if not steps:
        return [f"{describe_request(operation)}: {describe_result(operation)}"]
    return [_describe_step(step, with_result=is_ok) for step in steps]


def steps_of(value: object) -> list[list[object]]:
    """Return *value* if it is a list of steps such as ["append", key, 1], or else []."""
    if not isinstance(value, list | tuple):
        return []
    is_transaction = all(
        isinstance(step, list | tuple) and len(step) == 3 and step[0] in ("r", "w", "append")
        for step in value
    )
    return [list(step) for step in value] if is_transaction else []


def _describe_step(step: list[object], *, with_result: bool) -> str:
    f, key, value = step
    if f == "r":
        return f"read key {brief(key)}" + (f" = {brief(value)}" if with_result else "")
    return f"{'append' if f == 'append' else 'write'} {brief(value)} to key {brief(key)}"


def describe_request(operation: Operation) -> str:
    """Describe what *operation* asked for: its function, key and value."""
    invoke = operation.invoke
    if steps := steps_of(invoke.value):
        return clip(", ".join(_describe_step(one, with_result=False) for one in steps), _LIST_MAX)
    parts = (
        "final" if is_final(operation) else "",
        clip(operation.f),
        "" if operation.key is None else clip(str(operation.key)),
        "" if invoke.value is None else brief(invoke.value),
    )
    return " ".join(filter(None, parts))


def describe_result(operation: Operation) -> str:
    """Describe the outcome of *operation*, with the value that it returned or its error."""
    completion, result = operation.completion, outcome(operation)
    if completion is None:
        return "no response"
    if result != "ok":
        error = f" ({clip(str(completion.error), PHRASE_MAX)})" if completion.error else ""
        return OUTCOMES[result] + error
    if reads := [step for step in steps_of(completion.value) if step[0] == "r"]:
        return clip(f"returned {', '.join(brief(value) for _, _, value in reads)}", _LIST_MAX)
    if completion.value != operation.invoke.value or category(operation) == "read":
        return f"returned {brief(completion.value)}"
    return "ok"


def describe_details(operation: Operation) -> str:
    """List the other facts that were recorded about *operation*, such as who served it."""
    extra = (operation.completion or operation.invoke).extra
    details = [
        f"{clip(name).replace('_', ' ')} {clip(str(value), _DETAIL_MAX)}"
        for name, value in sorted(extra.items())
        if name not in _NOT_DETAILS and isinstance(value, int | str)
    ]
    return ", ".join(details[:_DETAILS_MAX])


def describe_operation(operation: Operation) -> str:
    """Describe an operation in one line: its process, request, result, latency and details."""
    took = milliseconds(took_ms(operation)) if took_ms(operation) > 0 else ""
    asked = f"p{operation.process} {describe_request(operation)}: {describe_result(operation)}"
    return ", ".join(filter(None, (asked, took, describe_details(operation))))
