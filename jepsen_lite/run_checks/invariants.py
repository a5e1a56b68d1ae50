"""Keep the results of a run's invariants, so that a later check needs none of the user's code."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Final

import msgspec

from jepsen_lite.checkers.invariants import Invariant, check_invariant, combine
from jepsen_lite.history import History
from jepsen_lite.masking import mask_passwords
from jepsen_lite.outcome.verdict import Check, Verdict
from jepsen_lite.run_checks.record import HISTORY
from jepsen_lite.workload.recorder import FINAL, INTERIM

FILE: Final = "invariants.json"

_ADVICE: Final = f"pass it to jepsen-lite check with --invariant, or remove it from {FILE}"


class _Stored(msgspec.Struct, frozen=True):
    """The result of one invariant. *history_sha256* is empty if it has not been checked yet."""

    check: Check
    history_sha256: str = ""


def announce(folder: Path, names: Iterable[str]) -> None:
    """Record that the run has the invariants *names*. It cannot pass until they are checked."""
    pending = {
        name: _Stored(Check(name, Verdict.UNKNOWN, f"{name} was never checked; {_ADVICE}"))
        for name in names
    }
    if pending:
        _write(folder, pending | _read(folder))


def check_invariants(
    folder: Path, history: Callable[[], History], invariants: Mapping[str, Invariant]
) -> tuple[Check, ...]:
    """Return the check `invariants`, or nothing if the run has never had an invariant.

    It covers *invariants*, and the stored results of all others.
    """
    stored = _read(folder)
    if not stored and not invariants:
        return ()
    with (folder / HISTORY).open("rb") as file:
        digest = hashlib.file_digest(file, "sha256").hexdigest()
    checks = {name: _recalled(one, digest) for name, one in stored.items()}
    for name, invariant in invariants.items():
        check = check_invariant(without_interim_reads(history()), name, invariant)
        if name in stored and stored[name].check.findings and not check.findings:
            if check.valid is Verdict.UNKNOWN:  # A broken function does not refute a failure.
                message = f"{checks[name].message}; this time, {check.message}"
                checks[name] = replace(checks[name], message=message)
                continue
            check = replace(check, message=f"{check.message}, but it failed in an earlier check")
        checks[name], stored[name] = check, _Stored(check, digest)
        _write(folder, stored)
    return (combine(list(checks.values())),)


def without_interim_reads(history: History) -> History:
    """Leave out the interim reads, which an invariant could mistake for the final ones."""
    operations = (
        one
        for one in history.operations
        if one.f != "read" or INTERIM not in one.invoke.extra or FINAL in one.invoke.extra
    )
    return replace(history, operations=tuple(operations))


def _recalled(stored: _Stored, digest: str) -> Check:
    check = stored.check
    if not stored.history_sha256:
        return check
    if stored.history_sha256 == digest:
        advice = f"; {_ADVICE}" if check.valid is Verdict.UNKNOWN else ""
        return replace(check, message=f"{check.message} (stored result){advice}")
    message = f"{check.message}, but the history has changed since then; {_ADVICE}"
    return Check(check.name, Verdict.UNKNOWN, message)


def _read(folder: Path) -> dict[str, _Stored]:
    try:
        return msgspec.json.decode((folder / FILE).read_bytes(), type=dict[str, _Stored])
    except FileNotFoundError:
        return {}
    except msgspec.DecodeError as error:
        raise ValueError(f"{FILE}: {error}") from None


def _write(folder: Path, stored: Mapping[str, _Stored]) -> None:
    (folder / FILE).write_text(
        mask_passwords(json.dumps(msgspec.to_builtins(stored), indent=1)) + "\n"
    )
