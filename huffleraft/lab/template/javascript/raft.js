// My Raft. `huffleraft lab run` tests it, and `huffleraft lab book labs` describes the stages.
//
// The names are those of Figure 2 in the Raft paper, and the messages are in messages.js. Only
// Server, its constructor and its `on` methods are required, so change the rest as you like.
//
// The server handles one event at a time, without promises, setTimeout, clocks or I/O. It tells
// its host what to do, which happens in the same order:
//
//   host.send(peer, { type, ... })     may be lost, delayed, reordered or duplicated
//   host.setTimer(name, milliseconds)  calls onTimeout(name) once; replaces a timer of that name
//   host.cancelTimer(name)
//   host.apply(entry)                  stage 3: each committed entry, once and in order
//   host.save({ currentTerm, ... })    stage 4: replaces what is on the disk
//   host.restore(snapshot)             stage 5: replaces the state machine's state
//   host.reply(command)                stage 6: tells the client that its command has taken effect
//   host.serveRead(read)               stage 6: answers a read from the state machine as it is now
//   host.useVoters(voters, oldVoters)  stage 7: reports whose majority this server now needs
//
// host.id and host.peers are the servers' numbers. Use host.random() instead of Math.random(). To
// debug, use console.error, which appears in the diagram of a failure. The standard output belongs
// to the adapter.

import { stampOf } from "./adapter/host.js";

const ELECTION_MIN_MS = 150;
const ELECTION_MAX_MS = 300;
const HEARTBEAT_MS = 50;

export class Server {
  /**
   * Starts a server. After a crash, it gets what the old one last saved.
   * @param {import("./adapter/host.js").Host} host
   */
  constructor(host, saved) {
    this.host = host;
    this.role = "follower"; // or "candidate" or "leader"

    // Persistent state. From stage 4 on, save it before you promise anything that depends on it.
    this.currentTerm = saved.currentTerm;
    this.votedFor = saved.votedFor; // null means nobody.
    this.log = saved.log; // The first entry has the index 1.
    this.snapshot = saved.snapshot; // It is empty until stage 5.

    // Volatile state.
    this.commitIndex = 0;
    this.lastApplied = 0;

    // Volatile state of a leader, for each peer.
    this.nextIndex = new Map();
    this.matchIndex = new Map();

    this.resetElectionTimer();
  }

  /** Stage 1: the timer that you set has expired. Start an election, or send heartbeats. */
  onTimeout(timer) {
    throw new Error("not written yet");
  }

  /** Handles a message from a peer. Stage 1: what if message.term is higher than ours? */
  onMessage(sender, message) {
    switch (message.type) {
      case "RequestVote":
        return this.handleRequestVote(sender, message);
      case "RequestVoteResponse":
        return this.handleVote(sender, message);
      case "AppendEntries":
        return this.handleAppendEntries(sender, message);
      case "AppendEntriesResponse":
        return this.handleAppendResponse(sender, message);
      case "InstallSnapshot":
        return this.handleInstallSnapshot(sender, message);
    }
  }

  /**
   * Stage 2: a leader appends a client's command and returns true. Others return false.
   * Stage 6: it may be a retry, which gets a reply but must not be applied again. See stampOf.
   */
  onCommand(command) {
    throw new Error("not written yet");
  }

  /**
   * Stage 5: the state machine took a snapshot. Save it in place of the entries that it covers.
   * Stage 6: keep your sessions in it, in a field that you add to Snapshot.
   */
  onSnapshot(snapshot) {
    throw new Error("not written yet");
  }

  /**
   * Stage 6: a leader returns true, and serves the read once its state is up to date and a
   * majority has confirmed that it still leads. Others may return false.
   */
  onRead(read) {
    return false;
  }

  /**
   * Stage 7, which you turn on in lab.toml: a leader takes a step towards these voters if it
   * safely can, and returns true. The cluster begins with host.initialVoters.
   */
  onChange(voters) {
    throw new Error("not written yet");
  }

  /** Stage 1: set a timer, after which we stop waiting for a leader. */
  resetElectionTimer() {
    throw new Error("not written yet");
  }

  /** Stage 1: grant or refuse a vote. Stage 3: compare the candidate's log with ours. */
  handleRequestVote(sender, request) {
    throw new Error("not written yet");
  }

  /** Stage 1: count a vote, and become the leader once there is a majority. */
  handleVote(sender, response) {
    throw new Error("not written yet");
  }

  /** Stage 1: follow the leader. Stage 2: store its entries. Stage 3: apply committed ones. */
  handleAppendEntries(sender, request) {
    throw new Error("not written yet");
  }

  /** Stage 2: note what the follower has, or back up and retry. Stage 3: commit entries. */
  handleAppendResponse(sender, response) {}

  /** Stage 5: install the leader's snapshot, and respond with AppendEntriesResponse. */
  handleInstallSnapshot(sender, request) {
    throw new Error("not written yet");
  }
}
