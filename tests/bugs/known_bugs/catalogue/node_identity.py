"""Bugs in the rules by which whole nodes recognize each other."""

from tests.bugs.known_bugs.bug import bug, patch
from tests.bugs.known_bugs.checks import Crossing, Meeting, Operators

GATE, NETWORK = "driver.gate", "node.runtime.peers.network"

# fmt: off
BUGS = [
    bug("node-ignores-another-cluster", Operators("ImpostorsAreNotHeard|Reported", 1),
        patch(GATE, "if mismatch is not None:", "if mismatch is Mismatch.PEER_REPLACED:"),
        patch(GATE, "if theirs.last is not None and lacks(", "if False and lacks("),
        patch(GATE, " or self._witness.disputed(self.server, theirs):", ":")),
    bug("node-believes-a-strangers-removal", Operators("HealthyNodesGoOn", 1),
        patch("node.runtime.peers.introductions", "in (None, Mismatch.SELF_REPLACED)",
              "in (None, *Mismatch)")),
    bug("node-admits-a-second-process", Operators("ImpostorsAreNotHeard", 3),
        patch(NETWORK, "if await self._has_rival(shown, address):", "if False:")),
    bug("node-gives-a-clone-the-address", Operators("AddressIsKept|HealthyNodesGoOn", 3),
        patch("node.service.parts", "await network.objection(welcome, address)", "None")),
    bug("node-takes-an-open-connection-for-life", Operators("RestartsAreQuick", 6),
        patch(NETWORK, "places.add(incoming.address)", "return True")),
    bug("node-is-not-told-what-peers-store", Operators("Impostors", 4),
        patch(GATE, "known.stored = theirs.applied", "pass")),
    bug("node-mark-always-lapses", Operators("HaltsOutlastRestarts", 0),
        patch("driver.loss", "0 != storage == self.storage or ", "")),
    bug("node-mark-never-lapses", Operators("HealthyNodesGoOn", 4),
        patch("driver.loss", "0 != storage == self.storage or ", "True or ")),
    bug("node-always-creates", Operators("NothingIsCreated", 2),
        Meeting("right-result", "members are wiped and damaged"),
        patch("raftstore.lifecycle.opening", "and not (create or join):", "and False:")),
    bug("node-bootstraps-with-a-quorum", Operators("EmptyMembersWait", 8),
        patch("node.runtime.main_loop", " or self._unheard:", ":")),
    bug("node-commands-precede-the-identity", Operators("IdentityBeforeCommands", 2),
        patch("node.runtime.main_loop", "if self._recorder.holds_commands or", "if")),
    bug("node-changes-collide-with-identities", Operators("ChangesWait", 2),
        patch("node.runtime.main_loop", " or self._recorder.holds_changes", "")),
    bug("node-lowers-its-promise-at-once", Operators("PromisesAreKept", 7),
        patch("raftstore.lifecycle.promise", "promise > recovered", "promise != recovered")),
    bug("node-ignores-promises", Operators("LeasesNeedPromises", 7),
        patch(GATE, "theirs.promise,", "1e9,")),
    bug("node-flushes-no-keys", Operators("NoWriteIsLost", 2),
        patch("node.machine.memtable", "flushing.rows | flushing.saved, ", "{}, ")),
    bug("node-witness-leaves-no-mark", Crossing("EvidenceIsKept", 404),
        patch("raftstore.lifecycle.marks", "mark.write(_text(str(error), loss))", "False")),
    bug("node-witness-is-called-outdated", Crossing("AdviceFits", 404),
        patch("node.runtime.halts", "Contradicted(reason)", "EntriesLost(node_id, reason)")),
    bug("node-forgets-its-history", Crossing("KnowledgeIsKept", 1172),
        patch("node.runtime.node", "history=recovered.history", "history=History()")),
    bug("node-shows-no-leaderships", Crossing("LastCopyIsKept", 1733),
        patch("node.runtime.peers.introductions", "leadership_fields(ours.leaderships)", "()")),
    bug("node-ignores-its-bootstrap-list", Crossing("SplitIsReported", 447),
        patch("raftstore.lifecycle.listed_peers", "and is_in_place", "and False")),
    bug("node-checks-a-silent-caller-once", Crossing("SplitIsReported", 5101),
        patch(NETWORK, "if self._incoming.keys() - self._links.keys():", "if False:")),
]
# fmt: on
