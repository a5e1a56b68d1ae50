"""Check candidacies and votes, and work out who is the leader of each term."""

from __future__ import annotations

from collections import defaultdict

from huffleraft.lab.commits import Commits
from huffleraft.lab.interface import RequestVote
from huffleraft.lab.known import Known
from huffleraft.lab.logs import INDEX_MAX, Log, Logs, last_of, shared_length, starts_with
from huffleraft.lab.rules import Broken, Rule, Stage
from huffleraft.lab.voters import Voters, names_of


class Elections:
    """The elections among the *known* servers. Each winner's log is added to *logs*."""

    def __init__(
        self, known: dict[int, Known], voters: Voters, logs: Logs, commits: Commits, stage: Stage
    ) -> None:
        self.leaders = logs.leaders
        self._known, self._logs, self._stage = known, logs, stage
        self._voters, self._commits = voters, commits
        self._won: dict[tuple[int, int], bool] = {}
        """The candidates and terms that had a quorum, and whether that needs their own vote."""
        self._candidacies: dict[tuple[int, int], Log] = {}
        self._votes_cast: dict[tuple[int, int], int] = {}
        self._votes_received: dict[tuple[int, int], set[int]] = defaultdict(set)

    def on_vote_arrival(self, voter: int, node: int, term: int) -> None:
        """Note that the vote of *voter* has reached *node*."""
        self._votes_received[node, term].add(voter)
        self._count(node, term)

    def recount(self, node: int) -> None:
        """Count the votes for *node* with its new voters, since it may not have read them yet."""
        for candidate, term in self._votes_received:
            if candidate == node and term >= self._known[node].term:
                self._count(node, term)

    def _count(self, node: int, term: int) -> None:
        votes = self._votes_received[node, term] | {node}
        for configuration in self._voters.recent[node]:
            if configuration.is_quorum(votes):
                is_voter = node in configuration.members
                self._won[node, term] = is_voter and self._won.get((node, term), True)

    def on_candidacy(self, node: int, request: RequestVote) -> None:
        """Check the *request* for votes that *node* sends."""
        known, index, term = self._known[node], request.last_log_index, request.last_log_term
        log: Log | None = ()
        if self._stage >= Stage.REPLICATION:
            if term not in self.leaders and (node, term) in self._won:
                self.elect(node, term)  # It added an entry as leader, but never sent that.
            is_possible = index == 0 or (index, term) in known.offered
            is_own = self.leaders.get(term) == node and index < INDEX_MAX
            log = self._logs.ending_with(index, term) if is_possible or is_own else None
        claim = f"n{node} asked for votes with a log that ends at {index}:{term}"
        snapshot = known.saved.snapshot
        if log is not None and known.is_past_election(request.term):
            self._candidacies[node, request.term] = log
            return
        is_wrong = log is None or not starts_with(log, known.holds)
        if is_wrong and (term, index) < (snapshot.last_included_term, snapshot.last_included_index):
            raise Broken(
                Rule.SNAPSHOT_REPLACES_LOG,
                f"{claim}, although its snapshot alone ends at {snapshot.last_included_index}:"
                f"{snapshot.last_included_term}, and counts as the start of its log.",
            )
        if log is None:
            raise Broken(Rule.ENTRY_NAMES, f"{claim}, but it never had such an entry.")
        if not starts_with(log, known.holds):
            lost = last_of(known.holds[: shared_length(log, known.holds) + 1])
            raise Broken(
                Rule.KEEPS_ENTRIES,
                f"{claim}, so it lacks entry {lost}, which it had acknowledged or sent, and which "
                "conflicts with no later leader's log.",
            )
        known.shown = self._candidacies[node, request.term] = log
        known.holds = known.surviving(log, self._logs, request.term)

    def on_vote(self, node: int, candidate: int, term: int) -> None:
        """Check the vote that *node* grants."""
        if (theirs := self._candidacies.get((candidate, term))) is None:
            raise Broken(
                Rule.TERMS,
                f"n{node} granted n{candidate} a vote in term {term}, but n{candidate} had not "
                "asked for one in that term.",
            )
        known, own = self._known[node], self._known[node].holds
        if term < known.term and (candidate, term) not in known.candidates_heard:
            raise Broken(
                Rule.TERMS,
                f"n{node} granted n{candidate} a vote in term {term}, although it had reached a "
                "higher term before that request arrived.",
            )
        is_behind = (theirs[-1:], len(theirs)) < (own[-1:], len(own))
        if is_behind and not known.is_past_election(term) and self._stage >= Stage.COMMITMENT:
            raise Broken(
                Rule.UP_TO_DATE,
                f"n{node}, which has entry {last_of(own)}, voted for n{candidate}, whose log ends "
                f"at {last_of(theirs)} and is less up-to-date.",
            )
        self._cast_vote(node, candidate, term)

    def on_refusal(self, node: int) -> None:
        """Note if *node* refuses a vote without a reason, which may explain a stall."""
        known, own = self._known[node], self._known[node].shown
        request, key = known.request, (node, known.term)
        if not isinstance(request, RequestVote) or request.term != known.term:
            return
        theirs = (request.last_log_term, request.last_log_index)
        is_free = key not in self._votes_cast and key not in self._candidacies
        if is_free and theirs >= (own[-1] if own else 0, len(own)):
            known.refusal = (
                f" n{node} refused n{request.candidate_id} its vote in term {known.term}, although "
                f"it had not voted in that term, and a log that ends at {theirs[1]}:{theirs[0]} is "
                f"at least as up-to-date as one that ends at {last_of(own)}."
            )

    def _cast_vote(self, node: int, candidate: int, term: int) -> None:
        earlier = self._votes_cast.setdefault((node, term), candidate)
        if earlier != candidate:
            how = " by leading" if candidate == node else ""
            raise Broken(
                Rule.ONE_VOTE,
                f"n{node} voted twice in term {term}: for n{earlier}, and then for "
                f"n{candidate}{how}.",
            )
        act = f"led term {term}" if candidate == node else f"voted for n{candidate} in term {term}"
        self._known[node].promise(act, term, vote=candidate)

    def elect(self, node: int, term: int) -> None:
        """Check that *node* has won *term*, and note that it is the leader."""
        if (node, term) in self._won:
            log = self._candidacies[node, term]
            if self._won[node, term]:
                self._cast_vote(node, node, term)
        elif self._voters.is_quorum(node, {node}):
            log = self._saved_before(node, term)
        else:
            raise self._explain_defeat(node, term)
        self._known[node].promise(f"led term {term}", term)
        if (rival := self.leaders.setdefault(term, node)) != node:
            raise Broken(
                Rule.QUORUMS_OVERLAP,
                f"n{rival} and n{node} both won term {term}, each with a quorum of its own voters.",
            )
        self._logs.at_election[term] = log
        self._commits.check_leader(term)

    def _saved_before(self, node: int, term: int) -> Log:
        """Return the log with which a lone voter won *term*. It need not have asked anyone."""
        saved = self._known[node].saved
        covered = saved.snapshot.last_included_index
        log = (
            *self._commits.log[:covered],
            *(one.term for one in saved.log if one.index > covered),
        )
        return tuple(one for one in log if one < term)

    def _explain_defeat(self, node: int, term: int) -> Broken:
        voters, size = names_of(self._votes_received[node, term]), len(self._known)
        others = f"only {voters} had" if voters else "no other server had"
        need = f"{size} servers need {size // 2 + 1} votes"
        if self._stage >= Stage.MEMBERSHIP:
            need = f"it needs a quorum of its voters {self._voters.of(node)}"
        return Broken(
            Rule.MAJORITY_OF_VOTES,
            f"n{node} acted as the leader of term {term}, but {others} granted it a vote in that "
            f"term, and {need}.",
        )
