// A solution to stages 1 to 6. It has messages of its own for pre-votes and for confirming reads,
// and a leader begins its term with a no-op.

import { stampOf } from "./adapter/host.js";

export class Server {
  role = "follower";

  constructor(host, saved) {
    Object.assign(this, saved);
    this.host = host;
    this.majority = Math.floor((host.peers.length + 1) / 2) + 1;
    this.restore();
    this.resetTimer();
  }

  onTimeout() {
    if (this.role === "leader") this.replicateToAll();
    else this.campaign("pre-candidate", "PreVote");
  }

  onMessage(sender, message) {
    if (message.term > this.currentTerm) {
      if (this.role === "leader") this.resetTimer();
      this.role = "follower";
      this.enterTerm(message.term, null);
    }
    if (message.term < this.currentTerm && message.type.endsWith("Response")) return;
    this[`handle${message.type}`](sender, message);
    if (this.role === "leader") this.serveReads();
  }

  onCommand(command) {
    if (this.role !== "leader") return false;
    this.log.push({ index: this.lastIndex + 1, term: this.currentTerm, command });
    this.persist();
    this.replicateToAll();
    return true;
  }

  onSnapshot(snapshot) {
    this.compact({ ...snapshot, sessions: Object.fromEntries(this.sessions) });
  }

  onRead(read) {
    if (this.role !== "leader") return false;
    this.reads.set(read, new Set([this.host.id]));
    for (const peer of this.host.peers) this.send(peer, "Confirm", { read });
    return true;
  }

  send(peer, type, fields) {
    this.host.send(peer, { type, term: this.currentTerm, ...fields });
  }

  // Elections.

  resetTimer() {
    this.host.setTimer("timer", 150 + 150 * this.host.random());
  }

  enterTerm(term, vote) {
    this.currentTerm = term;
    this.votedFor = vote;
    this.persist();
  }

  campaign(role, type, fields) {
    this.role = role;
    this.votes = new Set([this.host.id]);
    this.resetTimer();
    const last = { lastLogIndex: this.lastIndex, lastLogTerm: this.termAt(this.lastIndex) };
    for (const peer of this.host.peers) this.send(peer, type, { ...last, ...fields });
  }

  isEligible({ term, lastLogTerm, lastLogIndex }) {
    const lead = lastLogTerm - this.termAt(this.lastIndex) || lastLogIndex - this.lastIndex;
    return term === this.currentTerm && lead >= 0;
  }

  wins(role, voter, { voteGranted }) {
    return this.role === role && voteGranted && this.votes.add(voter).size >= this.majority;
  }

  handlePreVote(sender, request) {
    this.send(sender, "PreVoteResponse", { voteGranted: this.isEligible(request) });
  }

  handlePreVoteResponse(sender, response) {
    if (!this.wins("pre-candidate", sender, response)) return;
    this.enterTerm(this.currentTerm + 1, this.host.id);
    this.campaign("candidate", "RequestVote", { candidateId: this.host.id });
  }

  handleRequestVote(sender, request) {
    const voteGranted = this.isEligible(request) && (this.votedFor ?? sender) === sender;
    if (voteGranted) {
      this.votedFor = sender;
      this.persist();
      this.resetTimer();
    }
    this.send(sender, "RequestVoteResponse", { voteGranted });
  }

  handleRequestVoteResponse(sender, response) {
    if (!this.wins("candidate", sender, response)) return;
    this.role = "leader";
    this.reads = new Map();
    this.progress = new Map(this.host.peers.map((id) => [id, { guess: this.lastIndex, known: 0 }]));
    this.onCommand(null);
  }

  // The leader.

  replicateToAll() {
    for (const peer of this.host.peers) this.replicate(peer);
    this.host.setTimer("timer", 50);
  }

  replicate(peer) {
    const { guess } = this.progress.get(peer);
    if (guess < this.base) {
      return this.send(peer, "InstallSnapshot", {
        leaderId: this.host.id,
        snapshot: this.snapshot,
      });
    }
    this.send(peer, "AppendEntries", {
      leaderId: this.host.id,
      prevLogIndex: guess,
      prevLogTerm: this.termAt(guess),
      entries: this.log.slice(guess - this.base),
      leaderCommit: this.commitIndex,
    });
  }

  handleAppendEntriesResponse(sender, { success, matchIndex }) {
    if (this.role !== "leader") return;
    const peer = this.progress.get(sender);
    const before = peer.guess;
    if (success) peer.known = Math.max(peer.known, matchIndex);
    peer.guess = Math.max(peer.known, Math.min(before, matchIndex));
    if (peer.guess < before) this.replicate(sender);
    const copies = [this.lastIndex, ...Array.from(this.progress.values(), (one) => one.known)];
    const index = copies.sort((a, b) => b - a)[this.majority - 1];
    if (this.termAt(index) === this.currentTerm) this.commit(index);
  }

  handleConfirmResponse(sender, { read }) {
    this.reads?.get(read)?.add(sender);
  }

  serveReads() {
    if (this.termAt(this.commitIndex) !== this.currentTerm) return;
    for (const [read, witnesses] of this.reads) {
      if (witnesses.size < this.majority) continue;
      this.host.serveRead(read);
      this.reads.delete(read);
    }
  }

  // The follower.

  follows(leader, term) {
    if (term < this.currentTerm) {
      this.respond(leader, false, this.lastIndex);
      return false;
    }
    this.role = "follower";
    this.resetTimer();
    return true;
  }

  handleAppendEntries(leader, { term, prevLogIndex, prevLogTerm, entries, leaderCommit }) {
    if (!this.follows(leader, term)) return;
    if (!this.has(prevLogIndex, prevLogTerm)) return this.respond(leader, false, this.commitIndex);
    const news = entries.filter((entry) => !this.has(entry.index, entry.term));
    if (news.length) {
      this.log.splice(news[0].index - this.base - 1, Infinity, ...news);
      this.persist();
    }
    const matched = prevLogIndex + entries.length;
    this.commit(Math.min(leaderCommit, matched));
    this.respond(leader, true, matched);
  }

  handleInstallSnapshot(leader, { term, snapshot }) {
    if (!this.follows(leader, term)) return;
    if (snapshot.lastIncludedIndex > this.commitIndex) {
      this.compact(snapshot);
      this.restore();
    }
    this.respond(leader, true, snapshot.lastIncludedIndex);
  }

  handleConfirm(leader, { read }) {
    this.send(leader, "ConfirmResponse", { read });
  }

  respond(leader, success, matchIndex) {
    this.send(leader, "AppendEntriesResponse", { success, matchIndex });
  }

  // The log.

  commit(index) {
    while (this.commitIndex < index) {
      const entry = this.log[this.commitIndex++ - this.base];
      const stamp = stampOf(entry.command);
      if (!stamp) {
        this.host.apply(entry);
      } else if (stamp.number > (this.sessions.get(stamp.client) ?? 0)) {
        this.sessions.set(stamp.client, stamp.number);
        this.host.apply(entry);
      }
      if (stamp && this.role === "leader") this.host.reply(entry.command);
    }
  }

  compact(snapshot) {
    const index = snapshot.lastIncludedIndex;
    this.log = this.has(index, snapshot.lastIncludedTerm) ? this.log.slice(index - this.base) : [];
    this.snapshot = snapshot;
    this.persist();
  }

  restore() {
    this.host.restore(this.snapshot);
    this.sessions = new Map(Object.entries(this.snapshot.sessions));
    this.commitIndex = this.base;
  }

  get base() {
    return this.snapshot.lastIncludedIndex;
  }

  get lastIndex() {
    return this.base + this.log.length;
  }

  termAt(index) {
    if (index === this.base) return this.snapshot.lastIncludedTerm;
    return this.log[index - this.base - 1]?.term;
  }

  has(index, term) {
    return index < this.base || this.termAt(index) === term;
  }

  persist() {
    const { currentTerm, votedFor, log, snapshot } = this;
    this.host.save({ currentTerm, votedFor, log, snapshot });
  }
}
