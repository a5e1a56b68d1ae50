// The skeleton's messages, with what the solution adds.

messages! {
    pub struct RequestVote {
        pub term: u64,
        pub candidate_id: u64,
        pub last_log_index: usize,
        pub last_log_term: u64,
    }

    pub struct RequestVoteResponse {
        pub term: u64,
        pub vote_granted: bool,
    }

    pub struct AppendEntries {
        pub term: u64,
        pub leader_id: u64,
        pub prev_log_index: usize,
        pub prev_log_term: u64,
        pub entries: Vec<Entry>,
        pub leader_commit: usize,
    }

    pub struct AppendEntriesResponse {
        pub term: u64,
        pub success: bool,
        pub match_index: usize,
    }

    pub struct InstallSnapshot {
        pub term: u64,
        pub leader_id: u64,
        pub snapshot: Snapshot,
    }
}

values! {
    pub struct Entry {
        pub index: usize,
        pub term: u64,
        pub command: Option<String>,
    }

    pub struct Snapshot {
        pub last_included_index: usize,
        pub last_included_term: u64,
        pub data: String,
        pub sessions: std::collections::HashMap<String, u64>,
    }

    pub struct Saved {
        pub current_term: u64,
        pub voted_for: Option<u64>,
        pub log: Vec<Entry>,
        pub snapshot: Snapshot,
    }
}
