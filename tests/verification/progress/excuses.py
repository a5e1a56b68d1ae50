"""Every exception to progress that a simulator allows.

A simulator calls `Watcher.excuse` wherever it extends a deadline, exempts a member or helps the
cluster.
"""

from enum import Enum


class Excuse(Enum):
    """An exception: the simulators that allow it, when it applies, and what the check does then."""

    OUTSIDE_LEADER = (
        ("core", "hosts", "nodes"),
        "A leader outside the healed quorum keeps committing, or sending a needed snapshot.",
        (
            "The check stops it, and restarts the deadline. A node is stopped only if it is "
            "slow, and still does so after the deadline."
        ),
    )
    UNREACHED_MEMBER = (
        ("nodes",),
        "A leader outside the healed quorum has no working link to a healed member.",
        "That member need not serve.",
    )
    WAITING_LEADER = (
        ("hosts", "nodes"),
        "A leader outside the healed quorum waits for a slow disk or link.",
        "It gets 16 more quorum checks to commit or give way, and a node gets 17.",
    )
    OUTRUN_MEMBER = (
        ("core", "hosts", "nodes"),
        "The run makes `retained_bytes` too small, and the leader reports a member as outrun.",
        (
            "That member may stay behind. After 3 s, hosts slow down to one write a second, "
            "and the deadline restarts."
        ),
    )
    SLOW_SUBSTITUTE = (
        ("core",),
        "Commits are late, because a slow follower takes the place of an outrun member.",
        "The check stops the unhealed nodes, and restarts the deadline.",
    )
    LOST_ADDRESS = (
        ("hosts", "nodes"),
        "A member has moved, and the others cannot learn its address.",
        (
            "A host has its packets forwarded. A node restarts with `--join`, and the deadline "
            "restarts."
        ),
    )
    LARGER_QUORUM = (
        ("nodes",),
        "A pending membership change needs more members than were healed.",
        "The check heals more nodes, and restarts the deadline.",
    )
    SNAPSHOT_AFTER_WIPE = (
        ("core",),
        "After a member is wiped, the quorum needs one that is still receiving a snapshot.",
        "The same leader must recover by the deadline. Requests are timed after that.",
    )
    LATER_TERM = (
        ("core", "hosts"),
        "A peer has a later term than the leader, and will cause one more election.",
        "Requests are timed only after that election. The deadline stays.",
    )
    SNAPSHOT_IN_JOURNAL = (
        ("hosts",),
        "Appends wait for a snapshot that is written inside the journal.",
        "Requests may take that much longer, and followers need not serve reads.",
    )
    UNREPORTED_RETRY = (
        ("core",),
        "A snapshot transfer fails, and the host does not report whether transfers advance.",
        "For 16 quorum checks, the leader may give way although the retry advances.",
    )
    ELECTABLE_COPY = (
        ("hosts",),
        "A copy that runs beside a member could be elected by hosts that miss the leader.",
        "The check stops those hosts first, because they cannot tell the copy from the member.",
    )

    def __init__(self, simulators: tuple[str, ...], case: str, allowance: str) -> None:
        self.simulators, self.case, self.allowance = simulators, case, allowance
        self.label = self.name.lower().replace("_", " ")
        self.count = f"excused: {self.label}"
