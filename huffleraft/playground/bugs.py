"""The bugs that the reader can switch on, each a small change to the real core.

Each bug has a story in `stories/` that shows the damage it does. The catalogue in
`tests/bugs/known_bugs` reads these patches before it imports the core, so this module must not
import the core.
"""

from __future__ import annotations

import threading
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from types import CodeType, FunctionType

from huffleraft.playground.patching import Patch, PatchedFile, patch_files, patched_code


@dataclass(frozen=True, slots=True)
class Bug:
    """A mistake in an implementation of Raft, and the patches that put it into the core."""

    id: str
    title: str
    summary: str
    patches: tuple[Patch, ...]


def _core(module: str, old: str, new: str) -> tuple[Patch, ...]:
    return (Patch(f"huffleraft.core.{module}", old, new),)


_ALL = (
    Bug(
        "E03b",
        "A server votes twice in one term",
        "A voter does not check whether it has already voted in this term, so two candidates can"
        " both win. Redpanda (#19) and Camunda (#5356) had bugs that allowed a second vote.",
        _core("election", "        and server.vote.voted_for in (None, request.source)\n", ""),
    ),
    Bug(
        "E06",
        "A repeated vote is counted twice",
        "A candidate counts responses instead of voters, so a vote that the network delivers twice"
        " counts as two. Seen in the code of PySyncObj.",
        _core(
            "election",
            "    votes = role.votes_granted | {response.source}\n"
            "    server = replace(server, role=Candidate(votes))\n",
            "    votes = role.votes_granted | {response.source}\n"
            "    if votes == role.votes_granted:\n"
            "        votes |= set([v for v in server.configuration.voters if v not in votes][:1])\n"
            "    server = replace(server, role=Candidate(votes))\n",
        ),
    ),
    Bug(
        "R04",
        "The consistency check ignores the term",
        "A follower checks that it has an entry before the new ones, but not that it is the same"
        " entry as the leader's. This drops half of a rule in Figure 2 of the Raft paper.",
        _core(
            "follower",
            "if prev_index >= base_index and not server.log.agrees_with(request.prev_log_id):",
            "if prev_index > server.log.last_index:",
        ),
    ),
    Bug(
        "R01",
        "Every append truncates the log",
        "A follower deletes the rest of its log even if the new entries do not conflict with it,"
        " so a late request erases newer entries. Seen in etcd (b2431fa) and openraft (9540c90).",
        _core("follower", "if term is not None and term != entry.term:", "if term is not None:"),
    ),
    Bug(
        "E04b",
        "A voter does not compare logs",
        "A server votes for a candidate whose log is behind its own, so a leader can lack committed"
        " entries. This drops the election restriction in section 5.4.1 of the Raft paper.",
        _core("election", "return last_log_id >= server.log.last_id", "return True"),
    ),
    Bug(
        "E04",
        "A voter compares logs by length only",
        "A voter prefers the longer log and ignores the terms, so a log full of old, uncommitted"
        " entries can win. openraft (a48a328) also compared logs wrongly, in a different way.",
        _core(
            "election",
            "return last_log_id >= server.log.last_id",
            "return last_log_id.index >= server.log.last_id.index",
        ),
    ),
    Bug(
        "C01",
        "An entry from an earlier term is committed by counting",
        "A leader commits any entry that a majority has stored, even one from an earlier term."
        " Figure 8 of the Raft paper warns of this. Seen in LogCabin (#44).",
        _core("commit", " or server.log.term_at(index) != server.current_term:", ":"),
    ),
    Bug(
        "C02",
        "A follower commits entries that were not checked",
        "A follower applies the leader's commit index to its whole log, including entries that may"
        " differ from the leader's. Seen in etcd (b927fa8) and RabbitMQ's Ra (#508).",
        _core(
            "follower",
            "min(request.leader_commit, last_matched)",
            "min(request.leader_commit, log.last_index)",
        ),
    ),
    Bug(
        "E01",
        "A vote is sent before it is durable",
        "A server sends its vote while the disk is still writing it. After a crash, it can vote"
        " again in the same term. Seen in hashicorp/raft (901ac15) and JRaft (#1245).",
        _core("durability", "if disk.vote != server.vote:", "if False:"),
    ),
    Bug(
        "acknowledged-early",
        "Entries are acknowledged before they are durable",
        "A follower acknowledges entries that are only in its memory, and a crash can erase them."
        " Figure 2 of the Raft paper requires the write to finish before the response is sent.",
        _core("durability", "match > disk.last_index", "match > server.log.last_index"),
    ),
    Bug(
        "C07",
        "A leader counts itself before its write is durable",
        "A leader counts its own copy of an entry while its disk is still writing it. Seen in"
        " openraft (a9f696a), and in etcd (#14370) with a single voter.",
        _core(
            "commit",
            "matched[server.id] = server.disk.last_index",
            "matched[server.id] = server.log.last_index",
        ),
    ),
    Bug(
        "E20b",
        "A server campaigns without a pre-vote",
        "A server that hears no leader starts a new term without asking whether it could win. Its"
        " higher term then deposes a healthy leader. No data is lost, but clients are interrupted."
        " Howard and Abraham (2020) describe why Raft needs PreVote to stay available.",
        _core(
            "election",
            "    request = PreVoteRequest(server.id, server.current_term, server.log.last_id)\n",
            "    return become_candidate(server)\n    request = None\n",
        ),
    ),
    Bug(
        "E14",
        "Leader stickiness is disabled",
        "A server helps a candidate although it still hears from its leader, so one bad link can"
        " depose a healthy leader. Seen in hashicorp/raft (99125f5).",
        _core("rules", " and server.is_sticky and", " and False and"),
    ),
    Bug(
        "E20",
        "A leader never checks that a quorum still responds",
        "A leader that can send but not receive stays in office, so nothing commits and no"
        " election starts. Howard and Abraham (2020) describe why Raft needs this check.",
        _core(
            "quorum_check",
            "    if not server.configuration.is_quorum({server.id, *active}):\n",
            "    if False:\n",
        ),
    ),
    Bug(
        "X03",
        "A write that may still commit is reported as rejected",
        "A leader that steps down rejects its unfinished writes, although the next leader may"
        " commit them. Seen in RedisRaft (#23) and openraft (43dd8b6).",
        _core("roles", "Reply(ref, Unknown(leader))", "Reply(ref, Rejected(reason, leader))"),
    ),
    Bug(
        "Q03",
        "A read is confirmed by too few servers",
        "A leader serves a read with one confirmation less than a majority. In a cluster of three,"
        " it then needs only its own. Seen in openraft (d60f1e8).",
        _core(
            "reads",
            "return server.configuration.reached_by_quorum(lambda voter: answered.get(voter, 0))",
            "marks = sorted((answered.get(one, 0) for one in server.configuration.voters),"
            " reverse=True)\n"
            "    return marks[max(0, len(marks) // 2 - 1)]",
        ),
    ),
    Bug(
        "Q01",
        "A new leader serves reads too early",
        "A new leader serves reads before it has committed an entry in its term, when its"
        " commit index may still be behind. Seen in etcd (#7331) and RabbitMQ's Ra (#342).",
        _core(
            "reads",
            "read_index = max(server.commit_index, role.term_start)",
            "read_index = server.commit_index",
        ),
    ),
    Bug(
        "Q14",
        "A late rejection confirms a read",
        "A leader takes the rejection of a heartbeat from one of its earlier terms as confirmation"
        " of a read in this term. huffleraft itself had this bug.",
        _core("progress", "    if not _rejects_earlier_term(response):", "    if True:"),
    ),
    Bug(
        "every-snapshot-is-installed",
        "An old snapshot rolls a server back",
        "A follower installs any snapshot that arrives, even if it has already committed later"
        " entries. etcd (f3e61d4) and NuRaft (#657) had bugs of this kind.",
        _core(
            "snapshot", "    if snapshot.last_included_index > server.commit_index:", "    if True:"
        ),
    ),
    Bug(
        "C08c",
        "The new voters commit alone",
        "During a membership change, a leader commits with a majority of the new voters and ignores"
        " the old ones, who can still elect another leader. Seen in openraft (6c0ccaf).",
        _core(
            "configuration",
            "return min(mark, reached_by_majority(self.old_voters, reached))",
            "return mark",
        ),
    ),
    Bug(
        "M02",
        "A membership change starts while another is pending",
        "A leader starts a second change before the first is committed, so its quorum need not"
        " overlap the one that other servers use. Section 4.1 of Ongaro's dissertation forbids it.",
        _core(
            "membership",
            "server.configuration.is_joint or server.last_applied < server.membership.index:",
            "False:",
        ),
    ),
)

BUGS = {bug.id: bug for bug in _ALL}
"""Every bug on offer, by id, from elections to membership changes."""

_lock = threading.RLock()
_active: list[str | None] = []
"""The argument of each `switched_on` block that the holder of the lock is in."""
_correct: dict[FunctionType, CodeType] = {}
"""The original code of each function that a bug has ever replaced."""


def patched_files(bug: str | None) -> dict[str, PatchedFile]:
    """Return the source of each module that *bug* changes, by module name."""
    return patch_files(_patches(bug))


@contextmanager
def switched_on(bug: str | None) -> Iterator[None]:
    """Run the core with *bug* inside the block, or without any bug if it is None.

    The change affects the whole process. Blocks in different threads therefore take turns, and a
    process that runs a real node must never use this.

    Raises ValueError for an unknown bug, and RuntimeError inside a block for a different bug.
    """
    with _lock:
        if _active and _active[-1] != bug:
            msg = f"cannot switch to bug {bug} inside a block that runs with bug {_active[-1]}"
            raise RuntimeError(msg)
        patched = patched_code(_patches(bug))
        for function in patched:
            _correct.setdefault(function, function.__code__)
        with _running(bug, patched):
            yield


@contextmanager
def switched_off() -> Iterator[None]:
    """Run the correct core inside the block, even if it is within a `switched_on` block."""
    with _lock:
        patched = patched_code(_patches(_active[-1] if _active else None))
        with _running(None, {function: _correct[function] for function in patched}):
            yield


@contextmanager
def _running(bug: str | None, codes: dict[FunctionType, CodeType]) -> Iterator[None]:
    before = {function: function.__code__ for function in codes}
    _active.append(bug)
    try:
        for function, code in codes.items():
            function.__code__ = code
        yield
    finally:
        for function, code in before.items():
            function.__code__ = code
        _active.pop()


def raised_by_core(error: Exception) -> bool:
    """Return whether *error* was raised while a function of the core was running."""
    frames = (frame for frame, _ in traceback.walk_tb(error.__traceback__))
    return any(
        frame.f_globals.get("__name__", "").startswith("huffleraft.core.") for frame in frames
    )


def is_damage(error: Exception) -> bool:
    """Return whether the core raised *error* while a bug was switched on.

    Any other exception is a fault of huffleraft, and must not be shown as part of the run.
    """
    return any(_active) and raised_by_core(error)


def _patches(bug: str | None) -> tuple[Patch, ...]:
    if bug is None:
        return ()
    if bug not in BUGS:
        msg = f"there is no bug {bug!r}; the bugs are {', '.join(BUGS)}"
        raise ValueError(msg)
    return BUGS[bug].patches
