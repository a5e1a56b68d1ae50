"""Tables of small cases, in which each condition and each deadline of the policies decides."""

from __future__ import annotations

from typing import Final

from huffleraft import core
from huffleraft.compare.tables import BEAT, CHECK, Table, ack, append, given, lead, reject
from huffleraft.core import SnapshotSent
from huffleraft.core.forwarded_reads import REPEATS
from huffleraft.core.identities import ClusterIdentity, Identities
from huffleraft.core.policies.batching import REPEATED_BYTES, REPEATED_ENTRIES
from huffleraft.core.policies.giving_way import SKIPPED_TIMEOUTS, STALLED_CHECKS, STREAM_CHECKS
from huffleraft.core.policies.pace import FIRST_APPEND_BYTES, SMALL_APPEND_BYTES
from huffleraft.core.policies.retention import HUNG_CHECKS, SILENT_CHECKS, STORING_CHECKS
from huffleraft.core.policies.stalled_disk import SNAPSHOT_CHECKS

_THREE: Final = "cluster n1 n2 n3 sticky batch 64 trailing_entries=0"
_LED: Final = f"{lead()}; {ack('n2 n3')}"
_COMPACT: Final = f"propose n1; {ack('n3')}; snapshot n1; drop n1 -> n3"
_STREAM: Final = f"{_COMPACT}; {reject('n2', 3, 2)}"
_SENT, _BROKEN = (given(SnapshotSent("n2", ok)) for ok in (True, False))
_ADVANCING: Final = given(core.TimerExpired(core.Timer.CHECK_QUORUM, ("n2",)))
_IDLE: Final = ack("n2", 2)
_CHANGES: Final = ("configure n1 n1,n2,n4", "configure n1 n1,n4", "configure n1 n2,n4")
_LULLS: Final = (("", "n2"), ("", "n3"), ("propose n1", "n2"))
_IDENTITIES: Final = core.ConfigurationRequested(
    99, (("n1", "ü"), ("n2", "")), identities=Identities(ClusterIdentity(7, 2), (("n1", 61),))
)
"""It counts as 4 records of 128 bytes, and 13 bytes of text."""


def _checks(count: int, before: str, check: str = CHECK) -> str:
    """Return *count* quorum checks, with the commands *before* each."""
    return f"{before}; {check}; " * count


def _around(*sizes: int) -> list[str]:
    """Return proposals of exactly these *sizes*, and of one byte less and more."""
    return [f"propose n1 1 size {size + more}" for size in sizes for more in (-1, 0, 1)]


TABLES: Final[dict[str, Table]] = {
    "limits on commands": [
        "cluster n1 n2 sticky batch 3 command_bytes=4 uncommitted_bytes=7",
        [lead(), f"slow n1; {append(1, 1, 2, 2, commit=3, term=2)}; {lead(term=3)}"],
        [given(core.ClientRequested(((1, b"xxxx"), (2, b"x" * n), (3, b"x")))) for n in (3, 4, 5)],
    ],
    "a repeated probe": [
        f"cluster n1 n2 sticky batch 64; {lead()}",
        [*_around(REPEATED_BYTES), f"propose n1 {REPEATED_ENTRIES}"],
        BEAT,
    ],
    "an append that waits to be full": [
        [f"cluster n1 n2 sticky batch 64 {one}" for one in ("", "bytes_per_append=1000")],
        f"{lead()}; {ack('n2')}",
        ["propose n1 1 size 96", "propose n1 1 size 96; propose n1 1 size 4001"],
        [*_around(1000, FIRST_APPEND_BYTES - 96), "propose n1 31", "propose n1 32"],
    ],
    "an append with identities": [
        f"cluster n1 n2 sticky batch 64; {lead()}; {ack('n2')}; propose n1; {given(_IDENTITIES)}",
        _around(FIRST_APPEND_BYTES - 525),
        ack("n2", 3),
    ],
    "the pace of a link": [
        [f"{_THREE} appends_in_flight={count}; {_LED}" for count in (1, 3)],
        [
            *(f"{one}; {ack('n2')}" for one in (*_around(SMALL_APPEND_BYTES)[1:], "propose n1 17")),
            f"propose n1 17; {ack('n2')}; {BEAT}",
            f"propose n1 1 size 2000; propose n1 1 size 4000; {ack('n2', 3)}",
        ],
        f"propose n1 4 size 3000; {ack('n2 n2')}; {BEAT}",
        f"propose n1 1 size 2100; {ack('n2')}; " * 2,
        ["", CHECK, *(f"{one}; {CHECK}; {ack(peer, 2)}; {CHECK}" for one, peer in _LULLS)],
        f"{ack('n2')}; propose n1 40 size 512",
    ],
    "a peer that responds but stores nothing": [
        f"{_THREE}; {_LED}",
        ["propose n1", *(f"{_STREAM}; {one}" for one in ("", CHECK, f"{ack('n2')}; propose n1"))],
        _checks(STREAM_CHECKS - 1, _IDLE),
        [
            *("", _SENT, _BROKEN, f"{_BROKEN}; {_SENT}", f"{_BROKEN}; {BEAT}"),
            *(f"{_IDLE}; {_ADVANCING}", f"{ack('n3')}; {CHECK}; {_BROKEN}"),
        ],
        _checks(STALLED_CHECKS + 2, _IDLE),
        "; ".join(["expire n1 stickiness", *["expire n1 election"] * (SKIPPED_TIMEOUTS + 1)]),
    ],
    "responses that show no progress": [
        f"{_THREE}; {_LED}; propose n1 2; {_checks(STALLED_CHECKS, _IDLE)}",
        [
            *(ack("n2", 3, *fields) for fields in ((0, 2), (0, 1), (1, 2))),
            ack("n3", 3),
            given(core.AppendEntriesResponse("n2", 2, core.ORIGIN, False, 3, None)),
        ],
        _checks(2, _IDLE),
    ],
    "peers that store nothing during a change": [
        f"cluster n1 n2 n3 spare n4 sticky; {_LED}; configure n1 n1,n2,n3 learners n4",
        [f"{ack('n2 n3 n4')}; {one}" for one in ("propose n1", *_CHANGES)],
        [_checks(STALLED_CHECKS + 1, f"{ack('n2 n3 n4', 3)}; {ack(one)}") for one in ("n3", "n4")],
    ],
    "entries for a silent peer": [
        f"{_THREE}; {_LED}; {_STREAM}",
        [
            _checks(SILENT_CHECKS - 1, ack("n3")),
            f"{_SENT}; {_checks(STORING_CHECKS - 1, ack('n3'))}",
            _checks(STORING_CHECKS, ack("n3"), _ADVANCING) + _checks(SILENT_CHECKS - 2, ack("n3")),
            _checks(HUNG_CHECKS - 1, ack("n3"), _ADVANCING),
        ],
        _checks(4, _COMPACT),
    ],
    "the start of a second snapshot stream": [
        f"{_THREE}; {_LED}; {_STREAM}; {_SENT}",
        [_checks(count, ack("n3"), check) for count in (1, 2) for check in (CHECK, _ADVANCING)],
        f"propose n1; {ack('n3')}; {given(core.SnapshotTaken(4, drop_through=4))}; {BEAT}",
        f"{_checks(2, _COMPACT)}; {_IDLE}; {_COMPACT}",
    ],
    "the size of retained entries": [
        [f"{_THREE} trailing_entries=1 retained_bytes={size}" for size in (128, 129, 257, 258)],
        f"{_LED}; propose n1; {_STREAM}",
        [ack("n2", 4), *(f"{_COMPACT}; " * count + _SENT for count in range(4))],
        f"{_COMPACT}; {_COMPACT}; {_COMPACT}; {BEAT}",
    ],
    "a leader's stalled disk": [
        ["cluster n1 n2 sticky", _THREE],
        f"{_LED}; slow n1",
        ["propose n1", "snapshot n1"],
        f"{_checks(SNAPSHOT_CHECKS + 1, ack('n2'))}; expire n1 election",
    ],
    "a read that gets no index": [
        f"{_THREE}; {append(1, 1)}; read n1; read n1",
        ["", "; ".join(append(index, min(index, 2), 2) for index in range(1, 9))],
        f"{append(1, 1)}; " * (REPEATS + 1),
    ],
}
