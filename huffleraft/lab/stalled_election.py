"""Describe an election that nobody wins, from the view of the server that should have won it."""

from __future__ import annotations

from collections.abc import Sequence

from huffleraft.lab.interface import RequestVote, RequestVoteResponse, Saved
from huffleraft.lab.links import Packet
from huffleraft.lab.referee import Referee
from huffleraft.lab.voters import names_of


def describe_election(packets: Sequence[Packet], referee: Referee) -> str:
    """Return sentences on the votes for the most up-to-date candidate in *packets*, if any."""
    last_won = max(referee.leaders, default=0)
    logs = {
        sender: (message.last_log_term, message.last_log_index)
        for sender, _, message, _ in packets
        if isinstance(message, RequestVote) and message.term > last_won
    }
    if not logs:
        return ""
    best = max(logs, key=lambda one: (logs[one], one in referee.voters.of(one).members, -one))
    voters, (term, index) = referee.voters.of(best), logs[best]
    others = voters.members - {best}
    asked = {
        to for sender, to, one, _ in packets if sender == best and isinstance(one, RequestVote)
    }
    votes = {
        (sender, message.vote_granted)
        for sender, to, message, _ in packets
        if to == best and sender in others and isinstance(message, RequestVoteResponse)
    }
    granted = {voter for voter, is_granted in votes if is_granted}
    refused = {voter for voter, _ in votes} - granted
    silent = others - granted - refused
    ahead = {one for one in refused - logs.keys() if _end_of(referee.known[one].saved) > logs[best]}
    facts = {
        "It was always refused by {}.": refused,
        "Despite a more up-to-date log, {} did not campaign.": ahead,
        "It got no response from {}.": silent & asked,
        "It did not ask {}.": silent - asked,
        "It got votes from {}.": granted,
    }
    sentences = [fact.format(names_of(nodes)) for fact, nodes in facts.items() if nodes]
    if not (refused or silent):
        sentences.append("No voter kept refusing it, but it did not lead.")
    return (
        f" The best candidate was n{best}, with the voters {voters} and a log that ends at "
        f"{index}:{term}. {' '.join(sentences)}"
    )


def _end_of(saved: Saved) -> tuple[int, int]:
    """Return the term and the index of the last entry in the log or the snapshot."""
    covered = saved.snapshot.last_included_term, saved.snapshot.last_included_index
    return max([covered, *((one.term, one.index) for one in saved.log[-1:])])
