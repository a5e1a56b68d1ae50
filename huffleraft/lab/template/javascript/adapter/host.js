// What the adapter offers to your server.

import { Entry, Saved, Snapshot } from "../messages.js";
import { encode, encodeMessage } from "./values.js";

/**
 * A server's only way to affect the world. It records each call, and carries them out in the same
 * order once the server's method has returned. The server can crash between any two of them.
 */
export class Host {
  #seed;
  #record;

  constructor(id, peers, voters, seed, record) {
    /** The number of this server. */
    this.id = id;
    /** The numbers of the other servers. */
    this.peers = Object.freeze(peers);
    /** The voters with which the cluster began. Before stage 7, those are all servers. */
    this.initialVoters = Object.freeze(voters);
    this.#seed = seed;
    this.#record = record;
  }

  /** Like Math.random(), but a run can be repeated. It uses the generator MINSTD. */
  random() {
    if (arguments.length) throw new TypeError("like Math.random, host.random takes no arguments");
    this.#seed = (this.#seed * 48271) % 0x7fffffff || 1;
    return this.#seed / 0x7fffffff;
  }

  /** Sends a message to a peer. It may be lost, delayed, reordered or duplicated. */
  send(to, message) {
    this.#record({
      effect: "send",
      to: encode(to, 0, "the peer"),
      message: encodeMessage(message),
    });
  }

  /** Has onTimeout(name) called once. This replaces an earlier timer of that name. */
  setTimer(name, milliseconds) {
    this.#record({
      effect: "set_timer",
      timer: encode(name, "", "the timer's name"),
      milliseconds: encode(milliseconds, 0, "the time"),
    });
  }

  /** Cancels a timer, if it is set. */
  cancelTimer(name) {
    this.#record({ effect: "cancel_timer", timer: encode(name, "", "the timer's name") });
  }

  /** Replaces what is on the disk, atomically and durably. */
  save(saved) {
    this.#record({ effect: "save", saved: encode(saved, Saved, "Saved") });
  }

  /** Passes the next committed entry to the state machine, which a crash empties. */
  apply(entry) {
    this.#record({ effect: "apply", entry: encode(entry, Entry, "Entry") });
  }

  /** Replaces the state machine's state. */
  restore(snapshot) {
    this.#record({ effect: "restore", snapshot: encode(snapshot, Snapshot, "Snapshot") });
  }

  /** Tells a client that its command has taken effect. */
  reply(command) {
    this.#record({ effect: "reply", command: encode(command, "", "the command") });
  }

  /** Answers a read from the state machine as it is now. */
  serveRead(read) {
    this.#record({ effect: "serve_read", read: encode(read, 0, "the read") });
  }

  /** Reports that this server now needs a majority of the voters, and of any old ones. */
  useVoters(voters, oldVoters = []) {
    this.#record({
      effect: "use_voters",
      voters: encode(voters, [0], "the voters"),
      old_voters: encode(oldVoters, [0], "the old voters"),
    });
  }
}

/** Returns { client, number } for a command of stage 6, such as "ada#3", and null for any other. */
export function stampOf(command) {
  const match = /^(.*)#(\d+)$/s.exec(command ?? "");
  return match && { client: match[1], number: Number(match[2]) };
}
