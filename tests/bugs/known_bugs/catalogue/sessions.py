"""Bugs in client sessions (§6.3).

Sessions belong to the state machine, so only clients can observe these bugs. Besides its bug, the
patch X06 makes sessions expire early. The harmless patch O4 only makes them expire early, which
shows that early expiry alone is safe.
"""

from huffleraft.playground.patching import Patch
from tests.bugs.known_bugs.bug import SeenIn, bug, patch
from tests.bugs.known_bugs.checks import Harmless, History

BUGS = (
    bug("X01", "a retried command is executed again", SeenIn("jraft #1014; thesis 6.3"),
        History(seed=2),
        patch("node.machine.transitions",
              "    if stamp.sequence > held.sequence:", "    if True:")),
    bug("X04", "snapshots omit sessions", SeenIn("thesis 6.3"), History(seed=12),
        Patch("tests.verification.core_simulator.machine",
              "{one: row for one, row in held if row is not None}",
              "{one: row for one, row in held if row is None}")),
    bug("X06", "an expired session restarts at any sequence number", SeenIn("dragonboat, sessions"),
        History(seed=21),
        patch("node.machine.limits", "SESSIONS_MAX: Final = 16_384", "SESSIONS_MAX: Final = 3"),
        patch("node.machine.transitions", "        return Applied(encode(SessionUnknown()))",
              "        held = SessionRow(0, index, b'')")),
    bug("X07", "a session returns its cached result for any sequence number", SeenIn("thesis 6.3"),
        History(seed=2),
        patch("node.machine.transitions", "    if stamp.sequence > held.sequence:",
              "    if not held.result:"),
        patch("node.machine.transitions", "    if stamp.sequence == held.sequence:",
              "    if held.result:")),
    bug("O4", "only three sessions are kept",
        Harmless("a client whose session has expired registers again"),
        patch("node.machine.limits", "SESSIONS_MAX: Final = 16_384", "SESSIONS_MAX: Final = 3")),
)  # fmt: skip
