//! What the adapter offers to your server.

#![allow(dead_code)] // A server need not use all of it.

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::rc::Rc;

use json::Json;

use super::stacks;
use crate::messages::{Entry, Message, Saved, Snapshot};

/// The effects of the current event.
pub type Effects = RefCell<Vec<Json>>;

/// A server's only way to affect the world. It records each call, and carries them out in the same
/// order once the server's method has returned. The server can crash between any two of them.
#[derive(Debug)]
pub struct Host {
    id: u64,
    peers: Vec<u64>,
    voters: Vec<u64>,
    seed: Cell<u64>,
    effects: Rc<Effects>,
}

impl Host {
    pub fn new(
        id: u64,
        peers: Vec<u64>,
        voters: Vec<u64>,
        seed: u64,
        effects: Rc<Effects>,
    ) -> Self {
        Self {
            id,
            peers,
            voters,
            seed: Cell::new(seed),
            effects,
        }
    }

    /// The number of this server.
    pub fn id(&self) -> u64 {
        self.id
    }

    /// The numbers of the other servers. This is a copy, so a loop over it may change the server.
    pub fn peers(&self) -> Vec<u64> {
        self.peers.clone()
    }

    /// The voters with which the cluster began. Before stage 7, those are all servers.
    pub fn initial_voters(&self) -> Vec<u64> {
        self.voters.clone()
    }

    /// The source of all random numbers, so that a run can be repeated. It uses SplitMix64.
    pub fn random(&self, range: Range<u64>) -> u64 {
        assert!(!range.is_empty(), "the range {range:?} is empty");
        let mut bits = self.seed.get().wrapping_add(0x9e37_79b9_7f4a_7c15);
        self.seed.set(bits);
        bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        range.start + (bits ^ (bits >> 31)) % (range.end - range.start)
    }

    /// Sends a message to a peer. It may be lost, delayed, reordered or duplicated.
    pub fn send(&self, to: u64, message: impl Into<Message>) {
        let send = effect("send").with_value("to", &to);
        self.record(send.with_value("message", &message.into()));
    }

    /// Has `on_timeout(name)` called once. This replaces an earlier timer of that name.
    pub fn set_timer(&self, name: &str, milliseconds: u64) {
        let timer = effect("set_timer").with_text("timer", name);
        self.record(timer.with_value("milliseconds", &milliseconds));
    }

    /// Cancels a timer, if it is set.
    pub fn cancel_timer(&self, name: &str) {
        self.record(effect("cancel_timer").with_text("timer", name));
    }

    /// Replaces what is on the disk, atomically and durably.
    pub fn save(&self, saved: &Saved) {
        self.record(effect("save").with_value("saved", saved));
    }

    /// Passes the next committed entry to the state machine, which a crash empties.
    pub fn apply(&self, entry: &Entry) {
        self.record(effect("apply").with_value("entry", entry));
    }

    /// Replaces the state machine's state.
    pub fn restore(&self, snapshot: &Snapshot) {
        self.record(effect("restore").with_value("snapshot", snapshot));
    }

    /// Tells a client that its command has taken effect.
    pub fn reply(&self, command: &str) {
        self.record(effect("reply").with_text("command", command));
    }

    /// Answers a read from the state machine as it is now.
    pub fn serve_read(&self, read: u64) {
        self.record(effect("serve_read").with_value("read", &read));
    }

    /// Reports that this server now needs a majority of `voters`, and of any `old_voters`.
    pub fn use_voters(&self, voters: &[u64], old_voters: &[u64]) {
        let report = effect("use_voters").with_value("voters", &voters.to_vec());
        self.record(report.with_value("old_voters", &old_voters.to_vec()));
    }

    fn record(&self, effect: Json) {
        let mut effects = self.effects.borrow_mut();
        match effects.len() {
            0..=199 => effects.push(stacks::attach(effect)),
            200..=9_999 => effects.push(effect), // Stacks are too slow for an endless loop.
            _ => panic!(
                "over 10,000 calls of the host in one event, which looks like an endless loop"
            ),
        }
    }
}

fn effect(name: &str) -> Json {
    Json::object().with_text("effect", name)
}

/// Returns the client and the number in a command of stage 6, such as `ada#3`. Others have none.
pub fn stamp_of(command: &str) -> Option<(&str, u64)> {
    let (client, number) = command.split_once('#')?;
    Some((client, number.parse().ok()?))
}
