"""The programs to test, and the failures that each must have."""

import re
from dataclasses import dataclass
from importlib import import_module

from jepsen_lite import crash_test
from jepsen_lite.crashes.options import STATES
from jepsen_lite.report.calls import call_text
from tests.end_to_end.crash_defects.etcd import ETCDS, Etcd
from tests.end_to_end.crash_defects.sound_stores import SOUND


@dataclass(frozen=True)
class Cause:
    """Patterns for what the check said, for the calls with their fates, and for the advice."""

    name: str
    message: str
    calls: str
    advice: str = ""

    def explains(self, failure):
        calls = "\n".join(f"{call.fate} {call_text(call)}" for call in failure.calls)
        pairs = (self.message, failure.message), (self.calls, calls), (self.advice, failure.advice)
        return all(re.search(pattern, text, re.MULTILINE) for pattern, text in pairs)


DEFECTS = {
    "duckdb_checkpoint": [
        Cause(
            "the live metadata block is torn",
            r"checksum \d+ in block at location 12288$",
            r"^torn write db 262,144 bytes at 12288$",
        )
    ],
    "ladybug_checkpoint": [
        Cause(
            "the checkpoint record survives without its pages",
            r"found \[\d+, \d+\]",
            r"^lost write db (?s:.*)^(kept)? write db\.wal\.checkpoint ",
            r"^Sync db after",
        )
    ],
    "zodb_pack": [
        Cause(
            "the packed file is not synced",
            r"found \[\]",
            r"^(lost|torn) write Data\.fs\.pack (?s:.*)^(kept)? rename Data\.fs\.pack to Data\.fs$",
            r"^Sync Data\.fs\.pack after",
        ),
        Cause(
            "there is no Data.fs between two renames",
            r"found \[\]",
            r"^kept rename Data\.fs to Data\.fs\.old(\Z|\nlost rename Data\.fs\.pack)",
        ),
        Cause(
            "the first open fails after a tail of zeros",
            r"ReadConflictError: load 0x00 @0x00",
            r"^lost write Data\.fs ",
        ),
    ],
    "tantivy_commit": [
        Cause(
            "the rename of meta.json is not synced",
            r"found \[\]",
            r"^lost rename \S+ to meta\.json\n print",
            r"^Sync the directory .*meta\.json",
        )
    ],
    "rocksdict_open": [
        Cause(
            "the configuration is rewritten in place",
            r"does not match existing comparator rocksdict",
            r"^(kept)? truncate db/rocksdict-config\.json to 0 bytes",
        )
    ],
    "git_ref": [
        Cause(
            "the rename of the ref is not synced",
            r"\bv1\b",
            r"^lost rename \S+ to repo/refs/tags/v1\n print",
            r"^Sync the directory repo/refs/tags ",
        )
    ],
    "write_file_atomic": [
        Cause(
            "a short write is ignored",
            r"found 4096 bytes",
            r"^failed write \S+ cut short(?s:.*)^(kept)? rename \S+ to settings$",
            r"the count of each write",
        )
    ],
    "leveldb_full_disk": [
        Cause(
            "a partial record is buried in the log",
            r"lost the keys",
            r"^failed write \S+\.log cut short(?s:.*)^(kept)? write \S+\.log ",
            r"remove the partial record",
        )
    ],
    "mosquitto_full_disk": [
        Cause(
            "a failed write or sync is ignored",
            r"lost the old retained message|no start",
            r"^failed \w+ mosquitto\.db\.new (?s:.*)^(kept)? rename \S+ to mosquitto\.db$",
        )
    ],
}
"""The causes of the failures of the programs in examples/crash_defects."""

LOST_KEY = Cause("an acknowledged key is lost", r"lost a key", r"^(lost|torn|kept) write db")

EARLY_REPLY = Cause(
    "the reply precedes the sync of the log",
    r"lost a key",
    r"^(lost|torn) write \S+\.wal ",
    r"wait for the sync at call \d+ \(fdatasync \S+\.wal\)",
)

CASES = [*DEFECTS, *ETCDS, *(name + suffix for name in SOUND for suffix in ("", "_unsafe"))]
CASES += ["sqlite3_full_disk", "lmdb_full_disk"]


def perform(name, recorder):
    """Test the case *name*. Return the result and what is wrong in it."""
    if name in DEFECTS:
        program = import_module(f"examples.crash_defects.{name}")
    elif name.endswith("_full_disk"):
        module = name.removesuffix("_full_disk")
        program = SOUND[module](module, safe=True, errors="ENOSPC")
    elif name in ETCDS:
        program = Etcd(ETCDS[name]())
    else:
        module = name.removesuffix("_unsafe")
        program = SOUND[module](module, safe=name == module)
    result = crash_test(
        program.run,
        program.check,
        setup=program.setup,
        errors=getattr(program, "errors", ()),
        runs="runs/crash-defects",
        recorder=recorder,
        fail_on_gaps=name.endswith("_full_disk"),
        states=4000 if name == "sqlite3_full_disk" else STATES,  # ptrace sees more of its calls.
    )
    if name in DEFECTS:
        return result, problems(result.failures, DEFECTS[name])
    if name == "etcd_early_reply":
        return result, problems(result.failures, [EARLY_REPLY])
    if "work after a full disk" in {gap.subject for gap in result.gaps}:
        return result, ["did not carry on after a full disk"]
    if not name.endswith("_unsafe"):
        return result, [] if result.passed else ["did not pass"]
    # Without any sync, the files may also be corrupted in many ways.
    return result, problems(result.failures, [LOST_KEY], allow_others=True)


def problems(failures, causes, *, allow_others=False):
    """Return a sentence for each cause that was not found, and each failure without a cause."""
    missed = [one for one in causes if not any(map(one.explains, failures))]
    others = [one for one in failures if not any(cause.explains(one) for cause in causes)]
    return [f"did not find that {cause.name}" for cause in missed] + [
        f"found another failure: {one.message}" for one in others if not allow_others
    ]
