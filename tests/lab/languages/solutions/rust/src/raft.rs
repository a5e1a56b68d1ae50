//! A solution to stages 1 to 6. Each read waits for a no-op of its own to be committed.

use std::collections::{HashMap, HashSet};

use crate::adapter::host::{stamp_of, Host};
use crate::messages::*;

const BATCH_MAX: usize = 8;

#[derive(PartialEq)]
enum Role {
    Follower,
    Candidate(HashSet<u64>),
    Leader,
}

pub struct Server {
    host: Host,
    role: Role,
    majority: usize,
    saved: Saved,
    commit_index: usize,
    sessions: HashMap<String, u64>,
    /// For each peer, the last index that it is guessed to match, and that it is known to match.
    progress: HashMap<u64, (usize, usize)>,
    /// The reads, by the index and the term of their no-ops.
    reads: HashMap<(usize, u64), u64>,
}

impl Server {
    pub fn new(host: Host, saved: Saved) -> Self {
        let size = host.peers().len() + 1;
        let mut server = Self {
            host,
            role: Role::Follower,
            majority: size / 2 + 1,
            saved,
            commit_index: 0,
            sessions: HashMap::new(),
            progress: HashMap::new(),
            reads: HashMap::new(),
        };
        server.restore();
        server.reset_election_timer();
        server
    }

    pub fn on_timeout(&mut self, timer: &str) {
        match timer {
            "election" => self.start_election(),
            _ => self.send_to_all(),
        }
    }

    pub fn on_message(&mut self, sender: u64, message: Message) {
        if message.term() > self.term() {
            if self.role == Role::Leader {
                self.host.cancel_timer("heartbeat");
                self.reset_election_timer();
            }
            self.role = Role::Follower;
            (self.saved.current_term, self.saved.voted_for) = (message.term(), None);
            self.host.save(&self.saved);
        }
        let is_stale = message.term() < self.term();
        match message {
            Message::RequestVote(m) => self.handle_request_vote(sender, m),
            Message::AppendEntries(_) | Message::InstallSnapshot(_) if is_stale => {
                self.respond(sender, false, self.last_index())
            }
            _ if is_stale => {}
            Message::RequestVoteResponse(m) => self.handle_vote(sender, m),
            Message::AppendEntries(m) => self.handle_append_entries(sender, m),
            Message::AppendEntriesResponse(m) => self.handle_append_response(sender, m),
            Message::InstallSnapshot(m) => self.handle_install_snapshot(sender, m.snapshot),
        }
    }

    pub fn on_command(&mut self, command: String) -> bool {
        self.propose(Some(command))
    }

    pub fn on_snapshot(&mut self, mut snapshot: Snapshot) {
        snapshot.sessions = self.sessions.clone();
        self.compact(snapshot);
    }

    pub fn on_read(&mut self, read: u64) -> bool {
        let is_accepted = self.propose(None);
        if is_accepted {
            self.reads.insert((self.last_index(), self.term()), read);
        }
        is_accepted
    }

    // Elections.

    fn reset_election_timer(&self) {
        self.host.set_timer("election", self.host.random(150..300));
    }

    fn start_election(&mut self) {
        self.role = Role::Candidate(HashSet::from([self.host.id()]));
        self.saved.current_term += 1;
        self.saved.voted_for = Some(self.host.id());
        self.host.save(&self.saved);
        self.reset_election_timer();
        let request = RequestVote {
            term: self.term(),
            candidate_id: self.host.id(),
            last_log_index: self.last_index(),
            last_log_term: self.term_at(self.last_index()),
        };
        for peer in self.host.peers() {
            self.host.send(peer, request.clone());
        }
    }

    fn handle_request_vote(&mut self, sender: u64, request: RequestVote) {
        let theirs = (request.last_log_term, request.last_log_index);
        let ours = (self.term_at(self.last_index()), self.last_index());
        let is_free = self.saved.voted_for.unwrap_or(sender) == sender;
        let term = self.term();
        let vote_granted = request.term == term && is_free && theirs >= ours;
        if vote_granted {
            self.saved.voted_for = Some(sender);
            self.host.save(&self.saved);
            self.reset_election_timer();
        }
        let vote = RequestVoteResponse { term, vote_granted };
        self.host.send(sender, vote);
    }

    fn handle_vote(&mut self, sender: u64, response: RequestVoteResponse) {
        let Role::Candidate(votes) = &mut self.role else {
            return;
        };
        if response.vote_granted && votes.insert(sender) && votes.len() >= self.majority {
            self.role = Role::Leader;
            self.host.cancel_timer("election");
            for peer in self.host.peers() {
                self.progress.insert(peer, (self.last_index(), 0));
            }
            self.send_to_all();
        }
    }

    // The leader.

    fn propose(&mut self, command: Option<String>) -> bool {
        if self.role != Role::Leader {
            return false;
        }
        self.saved.log.push(Entry {
            index: self.last_index() + 1,
            term: self.term(),
            command,
        });
        self.host.save(&self.saved);
        self.send_to_all();
        true
    }

    fn send_to_all(&self) {
        self.progress.keys().for_each(|&peer| self.send_to(peer));
        self.host.set_timer("heartbeat", 50);
    }

    fn send_to(&self, peer: u64) {
        let (term, leader_id, previous) = (self.term(), self.host.id(), self.progress[&peer].0);
        let message = match previous.checked_sub(self.base()) {
            None => Message::from(InstallSnapshot {
                term,
                leader_id,
                snapshot: self.saved.snapshot.clone(),
            }),
            Some(start) => Message::from(AppendEntries {
                term,
                leader_id,
                prev_log_index: previous,
                prev_log_term: self.term_at(previous),
                entries: Vec::from_iter(self.saved.log[start..].iter().take(BATCH_MAX).cloned()),
                leader_commit: self.commit_index,
            }),
        };
        self.host.send(peer, message);
    }

    fn handle_append_response(&mut self, peer: u64, response: AppendEntriesResponse) {
        if self.role != Role::Leader {
            return;
        }
        let ((before, known), index) = (self.progress[&peer], response.match_index);
        let (guess, known) = match response.success {
            true => (before.max(index), known.max(index)),
            false => (index.clamp(known, before), known),
        };
        self.progress.insert(peer, (guess, known));
        let mut copies = Vec::from_iter(self.progress.values().map(|one| one.1));
        copies.push(self.last_index());
        copies.sort();
        let index = copies[copies.len() - self.majority];
        if index > self.commit_index && self.term_at(index) == self.term() {
            self.commit(index);
        }
        if guess != before && guess < self.last_index() {
            self.send_to(peer);
        }
    }

    // The follower.

    fn handle_append_entries(&mut self, leader: u64, mut request: AppendEntries) {
        self.role = Role::Follower;
        self.reset_election_timer();
        let previous = request.prev_log_index;
        if !self.has(previous, request.prev_log_term) {
            return self.respond(leader, false, self.last_index().min(previous - 1));
        }
        let matched = previous + request.entries.len();
        request.entries.retain(|one| !self.has(one.index, one.term));
        if let Some(first) = request.entries.first() {
            self.saved.log.retain(|one| one.index < first.index);
            self.saved.log.extend(request.entries);
            self.host.save(&self.saved);
        }
        self.commit(request.leader_commit.min(matched));
        self.respond(leader, true, matched);
    }

    fn handle_install_snapshot(&mut self, leader: u64, snapshot: Snapshot) {
        self.role = Role::Follower;
        self.reset_election_timer();
        let index = snapshot.last_included_index;
        if index > self.commit_index {
            self.compact(snapshot);
            self.restore();
        }
        self.respond(leader, true, index);
    }

    fn respond(&self, leader: u64, success: bool, match_index: usize) {
        let response = AppendEntriesResponse {
            term: self.term(),
            success,
            match_index,
        };
        self.host.send(leader, response);
    }

    // The log.

    fn commit(&mut self, index: usize) {
        while self.commit_index < index {
            let entry = &self.saved.log[self.commit_index - self.base()];
            self.commit_index += 1;
            let command = entry.command.as_deref().unwrap_or_default();
            if let Some((client, number)) = stamp_of(command) {
                if self.sessions.get(client) < Some(&number) {
                    self.sessions.insert(client.into(), number);
                    self.host.apply(entry);
                }
                self.host.reply(command);
            } else {
                self.host.apply(entry);
            }
            if let Some(read) = self.reads.remove(&(entry.index, entry.term)) {
                self.host.serve_read(read);
            }
        }
    }

    fn compact(&mut self, snapshot: Snapshot) {
        let index = snapshot.last_included_index;
        let is_prefix = self.has(index, snapshot.last_included_term);
        self.saved.log.retain(|one| is_prefix && one.index > index);
        self.saved.snapshot = snapshot;
        self.host.save(&self.saved);
    }

    fn restore(&mut self) {
        self.host.restore(&self.saved.snapshot);
        self.sessions = self.saved.snapshot.sessions.clone();
        self.commit_index = self.base();
    }

    fn term(&self) -> u64 {
        self.saved.current_term
    }

    fn base(&self) -> usize {
        self.saved.snapshot.last_included_index
    }

    fn last_index(&self) -> usize {
        self.base() + self.saved.log.len()
    }

    fn term_at(&self, index: usize) -> u64 {
        match index - self.base() {
            0 => self.saved.snapshot.last_included_term,
            count => self.saved.log[count - 1].term,
        }
    }

    fn has(&self, index: usize, term: u64) -> bool {
        index < self.base() || index <= self.last_index() && self.term_at(index) == term
    }
}
