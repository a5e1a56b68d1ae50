"""The stages of the labs, the rules that they check, and where the book explains each rule."""

from __future__ import annotations

import re
from enum import Enum, IntEnum
from typing import Final

from huffleraft.lab.watchdog import Place

NOT_WRITTEN: Final = "reached a part of your code that you have not written yet"


class Stage(IntEnum):
    """A lab. Each one also checks the rules of the earlier ones."""

    ELECTIONS = 1
    REPLICATION = 2
    COMMITMENT = 3
    CRASHES = 4
    SNAPSHOTS = 5
    CLIENTS = 6
    MEMBERSHIP = 7


class Rule(Enum):
    """A rule for a correct server, the page of the book that explains it, and the section."""

    TERMS = (
        "A server adopts any higher term that it sees, and never acts in a lower one.",
        "03-elections",
        "Terms",
    )
    ONE_VOTE = (
        "A server votes at most once in a term, and a candidate's vote goes to itself.",
        "03-elections",
        "One vote per term",
    )
    MAJORITY_OF_VOTES = (
        "A leader needs the votes of a majority of different servers, all from its own term.",
        "03-elections",
        "One vote per term",
    )
    OLD_LEADER = (
        "A leader steps down when it sees a higher term, and followers reject an old leader.",
        "03-elections",
        "When the old leader comes back",
    )
    ELECTION_ENDS = (
        "A majority elects a leader if every server keeps a random timer, and votes when it may.",
        "03-elections",
        "When there is no winner",
    )
    LEADER_STAYS = (
        "A leader's heartbeats keep the followers' election timers from expiring.",
        "03-elections",
        "Noticing that the leader is gone",
    )
    ENTRY_NAMES = (
        "An index and a term name one entry, and a leader only ever appends to its log.",
        "04-replication",
        "A name for every entry",
    )
    LOG_MATCHING = (
        "A follower acknowledges only what it has compared with the leader's log, and found equal.",
        "04-replication",
        "One comparison checks the whole log",
    )
    KEEPS_ENTRIES = (
        "A follower removes entries only from the first one that conflicts with the leader's.",
        "04-replication",
        "Repairing a log",
    )
    LOGS_CONVERGE = (
        "A leader backs up and retries until every follower's log matches its own.",
        "04-replication",
        "Repairing a log",
    )
    UP_TO_DATE = (
        "A server votes only for a candidate whose log is at least as up-to-date as its own.",
        "05-who-may-lead",
        'What does "up-to-date" mean?',
    )
    MAJORITY_OF_COPIES = (
        "An entry is committed only once a majority has acknowledged it to the current leader.",
        "06-commitment",
        "The rule",
    )
    OWN_TERM = (
        "A leader counts copies only for entries of its own term, or else Figure 8 can happen.",
        "06-commitment",
        "What went wrong",
    )
    APPLIES_COMMITTED = (
        "Every server applies the committed entries, and only those, once each and in order.",
        "06-commitment",
        "The code",
    )
    COMMANDS_COMMIT = (
        "A command that a stable leader has accepted is committed, and applied by every server.",
        "06-commitment",
        "The rule",
    )
    SAVE_FIRST = (
        "A server saves its term, its vote and its entries before it promises them to anyone.",
        "07-disks",
        "The rule",
    )
    SNAPSHOT_REPLACES_LOG = (
        "A snapshot is saved in place of the entries that it covers, and of no others.",
        "11-snapshots",
        "Taking a snapshot",
    )
    SNAPSHOT_IS_NEWS = (
        "Only a newer snapshot is restored, and it replaces any entries that conflict with it.",
        "11-snapshots",
        "The rule",
    )
    APPLIES_ONCE = (
        "A command is applied only if its number is higher than the last one of its client.",
        "09-clients",
        "Trying again",
    )
    TRUE_REPLIES = (
        "A server reports success only for a command that is committed.",
        "09-clients",
        "Three outcomes",
    )
    CLIENTS_GET_ANSWERS = (
        "A stable leader serves every read, and replies to every command, even to a retry.",
        "labs",
        "Stage 6: clients",
    )
    CONFIRMS_READS = (
        "A read waits until a majority has responded to messages that were sent after it arrived.",
        "10-reads",
        "Ask whether you still lead",
    )
    FRESH_READS = (
        "A read sees every command that had finished before the read began.",
        "10-reads",
        "A leader that is too new",
    )
    QUORUMS_OVERLAP = (
        "Voters change in such steps that any two quorums that could be in use share a server.",
        "12-membership",
        "The rule",
    )
    VOTERS_FOLLOW_LOG = (
        "A server's voters come from its log or snapshot, even after a truncation or a crash.",
        "labs",
        "Stage 7: membership",
    )
    CHANGES_FINISH = (
        "A leader can be elected at any point of a change, finishes it, and accepts the next.",
        "labs",
        "Cases that are easy to miss",
    )
    PROTOCOL = (
        "A program writes one line of JSON to stdout for each event, and nothing else.",
        "lab-protocol",
        "The conversation",
    )
    ACCEPTS_COMMANDS = (
        "A server refuses only a command that will never be applied.",
        "labs",
        "How a server runs",
    )
    RETURNS = (
        "A server handles one event, tells its host what to do, and returns.",
        "labs",
        "How a server runs",
    )

    def __init__(self, statement: str, page: str, section: str) -> None:
        anchor = re.sub(r"[^a-z0-9 -]", "", section.lower()).replace(" ", "-")
        self.statement, self.link = statement, f"{page}#{anchor}"


class Broken(Exception):  # noqa: N818  # our style omits the Error suffix
    """A server broke *rule*. The *sentence* says how. *places* are lines of the learner's code."""

    def __init__(self, rule: Rule, sentence: str, places: tuple[Place, ...] = ()) -> None:
        super().__init__(sentence)
        self.rule, self.sentence, self.places = rule, sentence, places


class Hung(Broken):
    """A call of the server *node* did not return."""

    def __init__(self, node: int, places: tuple[Place, ...]) -> None:
        sentence = f"Your code on n{node} hangs: it is in an endless loop, or waits for something."
        super().__init__(Rule.RETURNS, sentence, places)


class Stalled(Broken):
    """The servers made no progress, so no single step is to blame."""
