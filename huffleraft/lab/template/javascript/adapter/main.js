// Passes the labs' events to your server. You need not read or change the adapter's files.
// `huffleraft lab book lab-protocol` describes what they do.

import { createHook } from "node:async_hooks";

import { Saved, Snapshot } from "../messages.js";
import { Server } from "../raft.js";
import { Host } from "./host.js";
import { decode, decodeMessage } from "./values.js";

const servers = new Map();
let current = null; // the effects of the event that is being handled, and whether to trace them

function respond(event) {
  const effects = [];
  current = { effects, isTraced: event.trace };
  try {
    return { id: event.id, effects, ...handle(event) };
  } catch (thrown) {
    const error = thrown?.name === "Error" ? thrown.message : String(thrown);
    return { id: event.id, effects: [], error, stack: thrown?.stack };
  } finally {
    current = null;
  }
}

/** Calls the server, and returns any further fields of the response. */
function handle(event) {
  const server = servers.get(event.server);
  switch (event.event) {
    case "hello":
      return { protocol: 1 };
    case "start": {
      const host = new Host(event.server, event.peers, event.voters, event.seed, record);
      servers.set(event.server, new Server(host, decode(event.saved, Saved)));
      break;
    }
    case "timeout":
      server.onTimeout(event.timer);
      break;
    case "message":
      server.onMessage(event.sender, decodeMessage(event.message));
      break;
    case "snapshot":
      server.onSnapshot(decode(event.snapshot, Snapshot));
      break;
    case "command":
      return { accepted: Boolean(server.onCommand(event.command)) };
    case "read":
      return { accepted: Boolean(server.onRead(event.read)) };
    case "change":
      return { accepted: Boolean(server.onChange(event.voters)) };
  }
}

function record(effect) {
  if (!current) refuseLaterWork();
  const count = current.effects.push(effect);
  if (count > 10_000) {
    throw new Error("over 10,000 calls of the host in one event, which looks like an endless loop");
  }
  // Stacks are too slow for an endless loop.
  if (current.isTraced && count <= 1000) effect.stack = new Error().stack;
}

/** Exits, because the work would otherwise happen in the middle of another run. */
function refuseLaterWork() {
  const { stack } = new Error(
    "a server must not use async, promises or setTimeout; " +
      "call the host directly, which never blocks, and use host.setTimer to act later",
  );
  console.error(stack.replace(/\n.*(node:|\/adapter\/).*/g, ""));
  process.exit(1);
}

Error.stackTraceLimit = 30;
const LATER = new Set(["PROMISE", "Timeout", "Immediate", "Microtask"]);
createHook({ init: (_, type) => current && LATER.has(type) && refuseLaterWork() }).enable();

let partial = "";
process.stdin.setEncoding("utf8").on("data", (chunk) => {
  const lines = chunk.split("\n");
  lines[0] = partial + lines[0];
  partial = lines.pop();
  for (const line of lines) process.stdout.write(JSON.stringify(respond(JSON.parse(line))) + "\n");
});
