//! What servers send and save. Servers, terms and log indexes count from 1.
//!
//! You may add structs, and fields such as `pub sessions: BTreeMap<String, u64>`. A field can be an
//! integer, a `bool`, a `String`, a struct of this file, or an `Option`, pair, `Vec`, set or map of
//! those. In a value that comes from the labs, your fields have their defaults.
//!
//! Every struct derives `Clone`, `Debug`, `Default`, `PartialEq` and `Eq`.

#[allow(unused_imports)] // It is for the fields that you add.
use std::collections::BTreeMap;

// Each of these needs a `term`, and becomes a variant of the enum `Message`.
messages! {
    /// A candidate asks for a vote. Its log ends with the given entry, or at 0 and 0 if empty.
    pub struct RequestVote {
        pub term: u64,
        pub candidate_id: u64,
        pub last_log_index: usize,
        pub last_log_term: u64,
    }

    /// The voter's current term, and its decision.
    pub struct RequestVoteResponse {
        pub term: u64,
        pub vote_granted: bool,
    }

    /// A leader sends the entries that follow the given one. A heartbeat may have none.
    pub struct AppendEntries {
        pub term: u64,
        pub leader_id: u64,
        pub prev_log_index: usize,
        pub prev_log_term: u64,
        pub entries: Vec<Entry>,
        pub leader_commit: usize,
    }

    /// This is also the response to `InstallSnapshot`. A success says that the follower's log
    /// matches the leader's up to `match_index`. After a failure, that field can carry a hint.
    pub struct AppendEntriesResponse {
        pub term: u64,
        pub success: bool,
        pub match_index: usize,
    }

    /// A leader sends its whole snapshot to a follower that needs a discarded entry.
    pub struct InstallSnapshot {
        pub term: u64,
        pub leader_id: u64,
        pub snapshot: Snapshot,
    }
}

values! {
    /// An entry of the log. It has no command if a leader added it as a no-op.
    pub struct Entry {
        pub index: usize,
        pub term: u64,
        pub command: Option<String>,
    }

    /// The state machine's data after it has applied the log up to and including one entry.
    pub struct Snapshot {
        pub last_included_index: usize,
        pub last_included_term: u64,
        pub data: String,
    }

    /// The state that survives a crash. `log` has the entries that follow `snapshot`.
    pub struct Saved {
        pub current_term: u64,
        pub voted_for: Option<u64>,
        pub log: Vec<Entry>,
        pub snapshot: Snapshot,
    }
}
