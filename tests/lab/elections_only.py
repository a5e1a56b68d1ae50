"""A server for stage 1 behind adapter.py. It sends in a random order, as over a map in Go."""

import random


class Server:
    def __init__(self, call, generator, start):
        self.call, self.random = call, generator
        self.id, self.peers = start["server"], start["peers"]
        self.term, self.vote, self.votes = 0, None, set()
        self.wait()

    def wait(self):
        self.call("set_timer", timer="t", milliseconds=self.random.randint(150, 300))

    def send(self, peers, kind, **fields):
        for peer in random.sample(peers, len(peers)):
            self.call("send", to=peer, message={"type": kind, "term": self.term, **fields})

    def leads(self):
        return 2 * len(self.votes) > len(self.peers) + 1

    def beat(self):
        zeros = dict.fromkeys(["prev_log_index", "prev_log_term", "leader_commit"], 0)
        self.send(self.peers, "AppendEntries", leader_id=self.id, entries=None, **zeros)
        self.call("set_timer", timer="t", milliseconds=100)

    def handle(self, event):
        if event["event"] == "message":
            self.receive(event["sender"], event["message"])
        elif self.leads():
            self.beat()
        else:
            self.term, self.vote, self.votes = self.term + 1, self.id, {self.id}
            last = {"last_log_index": 0, "last_log_term": 0}
            self.send(self.peers, "RequestVote", candidate_id=self.id, **last)
            self.wait()

    def receive(self, sender, message):
        if message["term"] > self.term:
            self.term, self.vote, self.votes = message["term"], None, set()
        is_current = message["term"] == self.term
        if message["type"] == "RequestVote" and is_current and self.vote in {None, sender}:
            self.vote = sender
            self.wait()
            self.send([sender], "RequestVoteResponse", vote_granted=True)
        elif message["type"] == "RequestVoteResponse" and is_current and not self.leads():
            self.votes.add(sender)
            if self.leads():
                self.beat()
        elif message["type"] == "AppendEntries" and is_current:
            self.wait()
        elif message["type"] == "AppendEntries":
            self.send([sender], "AppendEntriesResponse", success=False, match_index=0)
