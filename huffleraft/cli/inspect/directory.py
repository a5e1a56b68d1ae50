"""Implements `inspect log`, `inspect state` and `inspect verify` for a stopped node."""

from __future__ import annotations

from dataclasses import fields
from pathlib import Path

from huffleraft.cli.common.output import Output, print_fields, print_json
from huffleraft.cli.serve.trace import to_json
from huffleraft.core import Configuration, Entry
from huffleraft.errors import FrameInvalid, HuffleraftError, StorageCorrupt
from huffleraft.node.kv.commands import decode_command
from huffleraft.node.store.inspection import Inspected, inspect
from huffleraft.notation import render_entry, render_id
from huffleraft.raftstore.lifecycle.dispute_file import DisputeFile
from huffleraft.raftstore.lifecycle.listed_peers import require_no_other_cluster
from huffleraft.raftstore.lifecycle.marks import read_loss, require_lapsed

_END_UNKNOWN = (
    "the node did not stop cleanly, so this check cannot tell whether the end of the write-ahead "
    "log is missing; if the directory is a copy, compare that file's size with the original's"
)


def show_log(data_dir: Path, output: Output, *, values: bool) -> None:
    """Print the log entries that a node would recover from *data_dir*."""
    for entry in inspect(data_dir).holds.entries:
        if output is not Output.TABLE:
            print_json(_entry(entry, values=values))
        else:
            print(" ".join([render_entry(entry), *([_command(entry)] if values else [])]).rstrip())


def _entry(entry: Entry, *, values: bool) -> dict[str, object]:
    kinds = {bytes: "command", Configuration: "configuration", type(None): "no-op"}
    kind = kinds[type(entry.payload)]
    facts: dict[str, object] = {"index": entry.index, "term": entry.term, "kind": kind}
    facts["bytes"] = entry.size
    if isinstance(entry.payload, Configuration):
        facts["configuration"] = _without_type(entry.payload)
    if values and isinstance(entry.payload, bytes):
        facts["command"] = _fields(entry.payload)
    return facts


def _command(entry: Entry) -> str:
    """Format the entry's command as `name=value` pairs, or return "" if it is not a command."""
    if not isinstance(entry.payload, bytes):
        return ""
    return " ".join(f"{name}={value!r}" for name, value in _fields(entry.payload).items())


def _fields(payload: bytes) -> dict[str, object]:
    try:
        command = decode_command(payload)
    except FrameInvalid:  # not a key-value command, so show the raw bytes
        return {"raw": payload}
    facts = {name: getattr(command, name) for name in command.__struct_fields__}
    return {"do": type(command).__name__.lower(), **facts}


def show_state(data_dir: Path, output: Output) -> None:
    """Print a summary of *data_dir*. The summary omits log entries and stored values."""
    found = inspect(data_dir)
    if output is not Output.TABLE:
        print_json(_summarize(found))
    else:
        print_fields(_flatten(_summarize(found)))


def _summarize(found: Inspected) -> dict[str, object]:
    """Return the data that `inspect state` prints.

    The data consists of:

    - the state that a node would recover at startup;
    - the numbers of log entries, keys and sessions;
    - the state hash and the file sizes.
    """
    holds = found.holds
    facts = {
        one.name: _without_type(getattr(holds, one.name))
        for one in fields(holds)
        if one.name != "entries"
    }
    facts["entries"] = len(holds.entries)
    facts["last_id"] = _without_type(holds.entries[-1].id if holds.entries else holds.base)
    facts |= {"keys": found.keys, "sessions": found.sessions, "state_hash": found.state_hash.hex()}
    return facts | {"files": found.files}


def _without_type(value: object) -> object:
    plain = to_json(value)
    return {k: v for k, v in plain.items() if k != "type"} if isinstance(plain, dict) else plain


def _flatten(facts: dict[str, object], before: str = "") -> dict[str, object]:
    """Flatten nested dicts by prefixing each inner key with the key of its parent."""
    flat: dict[str, object] = {}
    for name, value in facts.items():
        if isinstance(value, dict):
            flat |= _flatten(value, f"{before}{name} ")
        else:
            flat[before + name] = value
    return flat


def verify_directory(data_dir: Path, output: Output) -> None:
    """Check *data_dir* for corruption, and print the result.

    If corruption is found, raise StorageCorrupt, which names the file and the location. If a mark
    applies, raise the error that a start would. With JSON output, the error is printed first.
    """
    try:
        found = inspect(data_dir)
        DisputeFile(data_dir)  # a start refuses a damaged one
    except StorageCorrupt as damage:
        if output is not Output.TABLE:
            wrong = {"file": damage.file, "where": damage.where, "what": damage.what}
            print_json({"sound": False, **wrong})
        raise
    holds, scan = found.holds, found.write_ahead_log
    last = holds.entries[-1].id if holds.entries else holds.base
    gap = _END_UNKNOWN if scan.frames else None  # A clean stop leaves no write-ahead log.
    try:
        if loss := read_loss(data_dir, holds.node_id):
            require_lapsed(data_dir, loss, holds)
        require_no_other_cluster(data_dir, holds)
    except HuffleraftError as refusal:
        if output is not Output.TABLE:
            print_json({"sound": True, **_summarize(found), "mark": str(refusal), "gap": gap})
        raise
    if output is not Output.TABLE:
        print_json({"sound": True, **_summarize(found), "mark": None, "gap": gap})
        return
    print_fields(
        {
            "identity": f"{holds.node_id} of cluster {holds.cluster_id}, boot {holds.boot}",
            "write-ahead log": f"{scan.good} of {scan.frames} frames valid, {scan.torn} torn",
            "log": f"{len(holds.entries)} entries after {render_id(holds.base)}, "
            f"the last {render_id(last)}",
            "rows": f"{found.keys} keys and {found.sessions} sessions, "
            f"applied up to {holds.last_applied}",
            "verdict": "no corruption found" + (f", but passed in part: {gap}" if gap else ""),
        }
    )
