//! My Raft. `huffleraft lab run` tests it, and `huffleraft lab book labs` describes the stages.
//!
//! The names are those of Figure 2 in the Raft paper, and the messages are in messages.rs. Only
//! `Server`, `new` and the `on_` methods are required, so change everything else as you like.
//!
//! The server handles one event at a time, without threads, clocks or I/O. It tells its host what
//! to do, which happens in the same order:
//!
//! ```text
//! host.send(peer, RequestVote {..})   may be lost, delayed, reordered or duplicated
//! host.set_timer(name, milliseconds)  calls on_timeout(name) once; replaces a timer of that name
//! host.cancel_timer(name)
//! host.apply(&entry)                  stage 3: each committed entry, once and in order
//! host.save(&Saved {..})              stage 4: replaces what is on the disk
//! host.restore(&snapshot)             stage 5: replaces the state machine's state
//! host.reply(command)                 stage 6: tells the client that its command has taken effect
//! host.serve_read(read)               stage 6: answers a read from the state machine as it is now
//! host.use_voters(&voters, &old)      stage 7: reports whose majority this server now needs
//! ```
//!
//! `host.id()` and `host.peers()` are the servers' numbers. Take random numbers from
//! `host.random(range)`. To debug, use `eprintln!` or `dbg!`, which appear in the diagram of a
//! failure. The standard output belongs to the adapter.

#![allow(dead_code, unused_imports, unused_variables)] // Remove this once the gaps are filled.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::adapter::host::{stamp_of, Host};
use crate::messages::*;

const ELECTION_MS: Range<u64> = 150..300;
const HEARTBEAT_MS: u64 = 50;

/// What a server is in its current term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Follower,
    Candidate,
    Leader,
}

pub struct Server {
    host: Host,
    role: Role,

    // Persistent state. From stage 4 on, save it before you promise anything that depends on it.
    current_term: u64,
    voted_for: Option<u64>,
    log: Vec<Entry>,    // The first entry has the index 1.
    snapshot: Snapshot, // It is empty until stage 5.

    // Volatile state.
    commit_index: usize,
    last_applied: usize,

    // Volatile state of a leader, for each peer.
    next_index: BTreeMap<u64, usize>,
    match_index: BTreeMap<u64, usize>,
}

impl Server {
    /// Starts a server. After a crash, it gets what the old one last saved.
    pub fn new(host: Host, saved: Saved) -> Self {
        let mut server = Self {
            host,
            role: Role::Follower,
            current_term: saved.current_term,
            voted_for: saved.voted_for,
            log: saved.log,
            snapshot: saved.snapshot,
            commit_index: 0,
            last_applied: 0,
            next_index: BTreeMap::new(),
            match_index: BTreeMap::new(),
        };
        server.reset_election_timer();
        server
    }

    /// Stage 1: the timer that you set has expired. Start an election, or send heartbeats.
    pub fn on_timeout(&mut self, timer: &str) {
        todo!()
    }

    /// Handles a message from a peer. Stage 1: what if `message.term()` is higher than ours?
    pub fn on_message(&mut self, sender: u64, message: Message) {
        match message {
            Message::RequestVote(request) => self.handle_request_vote(sender, request),
            Message::RequestVoteResponse(response) => self.handle_vote(sender, response),
            Message::AppendEntries(request) => self.handle_append_entries(sender, request),
            Message::AppendEntriesResponse(response) => {
                self.handle_append_response(sender, response)
            }
            Message::InstallSnapshot(request) => self.handle_install_snapshot(sender, request),
        }
    }

    /// Stage 2: a leader appends a client's command and returns true. Others return false.
    /// Stage 6: it may be a retry, which gets a reply but must not be applied again. See `stamp_of`.
    pub fn on_command(&mut self, command: String) -> bool {
        todo!()
    }

    /// Stage 5: the state machine took a snapshot. Save it in place of the entries that it covers.
    /// Stage 6: keep your sessions in it, in a field that you add to `Snapshot`.
    pub fn on_snapshot(&mut self, snapshot: Snapshot) {
        todo!()
    }

    /// Stage 6: a leader returns true, and serves the read once its state is up to date and a
    /// majority has confirmed that it still leads. Others may return false.
    pub fn on_read(&mut self, read: u64) -> bool {
        false
    }

    /// Stage 7, which you turn on in lab.toml: a leader takes a step towards these voters if it
    /// safely can, and returns true. The cluster begins with `host.initial_voters()`.
    pub fn on_change(&mut self, voters: Vec<u64>) -> bool {
        todo!()
    }

    /// Stage 1: set a timer, after which we stop waiting for a leader.
    fn reset_election_timer(&mut self) {
        todo!()
    }

    /// Stage 1: grant or refuse a vote. Stage 3: compare the candidate's log with ours.
    fn handle_request_vote(&mut self, sender: u64, request: RequestVote) {
        todo!()
    }

    /// Stage 1: count a vote, and become the leader once there is a majority.
    fn handle_vote(&mut self, sender: u64, response: RequestVoteResponse) {
        todo!()
    }

    /// Stage 1: follow the leader. Stage 2: store its entries. Stage 3: apply committed ones.
    fn handle_append_entries(&mut self, sender: u64, request: AppendEntries) {
        todo!()
    }

    /// Stage 2: note what the follower has, or back up and retry. Stage 3: commit entries.
    fn handle_append_response(&mut self, sender: u64, response: AppendEntriesResponse) {}

    /// Stage 5: install the leader's snapshot, and respond with `AppendEntriesResponse`.
    fn handle_install_snapshot(&mut self, sender: u64, request: InstallSnapshot) {
        todo!()
    }
}
