"""Bugs in the rules by which members recognize each other, and in their promises not to vote."""

from tests.bugs.known_bugs.bug import SeenIn, bug, core, patch
from tests.bugs.known_bugs.checks import Hosts, UnitTest

_KEEPER = "driver.history_keeper"

BUGS = (
    bug("H71", "a second bootstrap is taken for the first (O6)", SeenIn("Consul #3216"),
        UnitTest("driver/replica/test_identities.py", "only_an_earlier_proposal"),
        patch("driver.identity", "return one.number == other.number or", "return True or")),
    bug("H72", "a member with new storage keeps running (O6)",
        UnitTest("driver/replica/test_identities.py", "wiped_member_halts_at_every_start"),
        patch("driver.identity", "if passport.receiver_storage in (0, storage):", "if True:")),
    bug("H74", "a removed id is added again (O6)", SeenIn("openraft #2002"),
        Hosts("added again", 2),
        core("membership", "& set(wanted.members):", "& set():")),
    bug("H75", "a copy runs beside its original (O6)", SeenIn("Consul #13037"),
        UnitTest("driver/replica/test_copies.py", "copy_is_refused_while"),
        patch("driver.replica.peers",
              "return not self._is_rival(", "return True or self._is_rival(")),
    bug("H78", "a majority of empty members bootstraps again (O6)",
        UnitTest("driver/replica/test_founding.py", "elects_no_leader_until"),
        patch("driver.replica.replica", " or self._gate.unheard:", ":")),
    bug("leaders-draw-no-token", Hosts("was spliced", 10),
        patch(_KEEPER, "self._new_token())", "0)")),
    bug("a-restart-forgets-the-commit-index", Hosts("KnowledgeIsKept"),
        patch(_KEEPER, "min(stored.committed, server.log.last_index)", "0")),
    bug("a-second-restart-forgets-the-commit-index", Hosts("KnowledgeIsKept"),
        patch(_KEEPER, "max(self._server.commit_index, self.committed_at_start)",
              "self._server.commit_index")),
    bug("a-restart-forgets-a-dispute", Hosts("has forgotten", 8),
        patch("driver.witness", "self.dispute, self._last_index = stored, server.log.last_index",
              "pass")),
    bug("an-idle-replica-stores-no-commit-index", Hosts("was overwritten", 35),
        patch("driver.replica.journal_writer", "writes or self._is_history_due:", "writes:")),
    bug("a-restart-forgets-the-leaderships", Hosts("KnowledgeIsKept"),
        patch("driver.replica.journal", "news.leaderships or earlier", "news.leaderships")),
    bug("an-uncommitted-tail-is-accused", Hosts("refused the healthy", 5),
        patch("driver.witness", "History(known.commit_index,", "History(known.log.last_index,")),
)  # fmt: skip
