"""Describe what disks lost in a power loss, for the page and for the terminal."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from jepsen_lite.machine.disks.values import FileLoss, Losses, NameLoss
from jepsen_lite.nemeses.journal import FaultRecord
from jepsen_lite.plan import CrashModel
from jepsen_lite.report.data import ReportData, natural_key, off_ns
from jepsen_lite.report.wording import describe_amount, file_name, name_fault, seconds
from jepsen_lite.support.values import counted

_RANGES_MAX: Final = 3

_STRICT: Final = (
    "The strict crash model is harsher than ext4, so check whether --crash-model ext4 agrees."
)
_NOT_PROOF: Final = (
    "The order of events does not prove the cause. To compare, try --faults kill, "
    "which takes nothing from the disks."
)
_NOTHING_LOST: Final = (
    "No disk lost anything then. Look for a buffer that is not flushed, "
    "or for a bug that --faults kill finds too."
)


def describe_outage(fault: FaultRecord) -> str:
    """Return a sentence on when the power went off."""
    return f"The power went off at {seconds(off_ns(fault), 3)}, in {name_fault(fault)}."


def losses_by_node(fault: FaultRecord) -> list[tuple[str, Losses]]:
    """Return what each node lost in *fault*. The nodes that lost nothing come last."""
    losses = (fault.bit.losses or {}).items()
    return sorted(losses, key=lambda one: (one[1].is_empty, natural_key(one[0])))


def describe_node(node: str, losses: Losses) -> str:
    """Return a clause on how much *node* lost."""
    if losses.is_empty:
        return f"{node} lost nothing"
    return f"{node} lost {describe_amount([losses])} that it had not synced"


def list_losses(losses: Losses, limit: int) -> tuple[list[tuple[str, str]], str]:
    """Return a (file, description) for about *limit* of *losses*, and a phrase on the rest.

    Names and files share the limit, so that many of one kind do not hide the other. Files that were
    torn or had been synced before come first, because a program's logs are neither. A file whose
    creation was undone gets a single row, at the end.
    """
    created = {one.path for one in losses.names if one.change == "create"}
    gone = {one.path: one for one in losses.files if one.path in created and not one.size_after}
    files = [one for one in losses.files if gone.get(one.path) is not one]
    files.sort(key=lambda one: (not one.ever_synced, not one.kept, -one.lost))
    names = sorted(losses.names, key=lambda one: one.change == "create")
    if len(files) + len(names) == limit + 1 and not losses.omitted:
        limit += 1  # The last row takes no more space than "and 1 more".
    del names[max(limit // 2, limit - len(files)) :]
    rows = [(file_name(one.path), _describe_file(one)) for one in files[: limit - len(names)]]
    rows += ((file_name(one.path), _describe_name(one, gone.get(one.path))) for one in names)
    rest = len(files) + len(losses.names) + losses.omitted - len(rows)
    return rows, f"and {rest:,} more" if rest else ""


def _describe_file(loss: FileLoss) -> str:
    if loss.only_name:
        size = counted(loss.size_before, "byte")
        return f"the file is gone; its {size} had been synced, but not its name"
    shown = loss.ranges[:_RANGES_MAX]
    places = ", ".join(f"{a}" if b - a == 1 else f"{a}-{b - 1}" for a, b in shown)
    if shown and sum(end - start for start, end in shown) < loss.lost:
        places += ", ..."
    zeroed = "that data" if loss.zeros == loss.lost else f"{loss.zeros:,} of them"
    parts = (
        loss.lost and f"lost {counted(loss.lost, 'byte')}" + (f" at {places}" if places else ""),
        loss.zeros and f"zeros took the place of {zeroed}",
        loss.kept and f"torn, with {counted(loss.kept, 'unsynced byte')} kept",
        loss.size_before != loss.size_after
        and f"its size went from {loss.size_before:,} to {loss.size_after:,}",
        not loss.ever_synced and "never synced",
    )
    return "; ".join(part for part in parts if isinstance(part, str)) or "lost an unsynced change"


def _describe_name(loss: NameLoss, data: FileLoss | None) -> str:
    if loss.change == "attributes":
        return "a change to its mode, owner or times was undone; no fsync had followed it"
    what = {
        "create": "its creation",
        "link": "the link with this name",
        "remove": "its removal",
        "rename": f"its rename to {file_name(loss.to or '')}",
    }
    text = f"{what[loss.change]} was undone; its parent directory was not synced"
    if data is not None and data.lost and loss.change == "create":
        text += f", and {counted(data.lost, 'byte')} went with it"
    return text


def caveats(data: ReportData, faults: Sequence[FaultRecord]) -> Iterator[str]:
    """Yield sentences on why the power losses *faults* may not be to blame, or be unfair."""
    measured = [one for fault in faults for one in (fault.bit.losses or {}).values()]
    damage = {
        one.name
        for one in data.faults_between(0, max(map(off_ns, faults)))
        if one.did_bite and one.fault and one.fault.damages_data
    }
    if damage:
        yield f"The earlier {' and '.join(sorted(damage))} can also lose data, which is not listed."
    if all(one.is_empty for one in measured):
        if not damage:
            yield _NOTHING_LOST
        return
    yield _NOT_PROOF
    if data.settings.get("crash_model") == CrashModel.STRICT:
        yield _STRICT


def describe_power_losses(data: ReportData) -> str:
    """Return a sentence on how much all power losses of the run took, or an empty string."""
    if not data.power_losses:
        return ""
    losses = [one for fault in data.power_losses for one in (fault.bit.losses or {}).values()]
    times = counted(len(data.power_losses), "power loss")
    model = data.settings.get("crash_model")
    subject = f"{times} under the {model} crash model" if model else times
    if all(one.is_empty for one in losses):
        return f"{subject} took no unsynced data."
    return f"{subject} took {describe_amount(losses)} that had not been synced."
