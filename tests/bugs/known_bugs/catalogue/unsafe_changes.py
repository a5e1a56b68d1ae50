"""Changes of a rule that look harmless, but that do damage in some rare order of events."""

from tests.bugs.known_bugs.bug import bug, core
from tests.bugs.known_bugs.checks import Damage, Reigns

_GOLDEN = "huffleraft/core/scripts"

BUGS = (
    bug("one-server-at-a-time",
        "one voter is added or removed without a joint configuration, and without waiting for a"
        " commit (dissertation 4.1, as first published)",
        Reigns(),
        Damage("LeaderCompleteness",
               f"{_GOLDEN}/membership_rival_changes_of_one_server_lose_nothing.txt"),
        core("configuration", "if new.voters == self.voters:",
             "if len({*new.voters} ^ {*self.voters}) <= 1:"),
        core("membership", "    if server.commit_index < role.term_start:", "    if False:")),
    bug("stored-by-every-voter",
        "an entry of an earlier term commits once every voter has it (paper, 5.4.2)",
        Reigns(),
        Damage("LeaderCompleteness",
               f"{_GOLDEN}/membership_an_old_entry_on_every_voter_is_not_committed.txt"),
        core("commit",
             "    if index <= server.commit_index or server.log.term_at(index) !="
             " server.current_term:\n",
             "    if server.log.term_at(index) != server.current_term:\n"
             "        index = min(matched.get(one, 0) for one in server.configuration.electors)\n"
             "    if index <= server.commit_index:\n")),
)  # fmt: skip
