// Lists what can happen next, in groups. A move that several servers can make is one row with a
// small button for each server.

import { button, byId, html, update } from "./dom.js";
import { messageIcon } from "./message-token.js";
import { isLinkMove, messageName } from "./words.js";

const GROUPS = {
  client: "Clients",
  timer: "Timers",
  server: "Servers",
  network: "Network",
  disk: "Disks",
  members: "Members",
  message: "Messages", // last, because its length changes at every step
};

const SHORTER = {
  Write: "Write at",
  Read: "Read at",
  "Time out and campaign": "Time out",
  "Hold disk writes": "Hold writes",
};

export class MovesPanel {
  #act;
  #menu;
  #open = new Set(["client", "message"]); // the groups that are unfolded
  #upcoming = null; // the command of the run's next step

  constructor(act, menu) {
    this.#act = act;
    this.#menu = menu;
  }

  show(frame, next) {
    this.#upcoming = next?.command;
    const groups = Object.entries(GROUPS).map(([group, title]) => {
      const moves = frame.moves.filter((move) => move.group === group && !isLinkMove(move));
      const rows = this.#rows(group, moves, frame);
      const ontoggle = ({ target }) => (target.open ? this.#open.add(group) : this.#open.delete(group));
      return html(
        "details",
        { open: this.#open.has(group), ontoggle },
        html("summary", { "data-key": group }, title, html("span", { class: "hint" }, preview(group, frame))),
        moves.length ? rows : html("p", { class: "hint" }, group === "members" ? "Only a leader can do this." : "Nothing at this step."),
      );
    });
    const focusedGroup = document.activeElement.closest("#moves details")?.firstChild.dataset.key;
    update(byId("moves"), groups);
    // If the focused move is gone, the focus stays in its group.
    if (focusedGroup && !byId("moves").contains(document.activeElement)) {
      const summary = byId("moves").querySelector(`summary[data-key="${focusedGroup}"]`);
      (summary.parentNode.querySelector(".message div button") ?? summary).focus({ preventScroll: true });
    }
  }

  #button(text, { command }, name = text) {
    return button(text, () => this.#act(command), {
      class: command === this.#upcoming && "upcoming",
      "aria-label": name,
      "data-key": command,
    });
  }

  #rows(group, moves, frame) {
    const general = moves.filter((move) => move.server === null && move.message === null);
    const leaders = frame.servers.filter((server) => server.role === "leader").map(({ id }) => id);
    const ofServers = moves.filter((move) => move.server !== null);
    const hint = advice(group, moves, frame);
    return [
      group === "members" ? this.#leaderRows(ofServers) : this.#serverRows(ofServers, group === "client" ? leaders : []),
      this.#options(general),
      group === "message" && this.#messageRows(frame, moves),
      hint && html("p", { class: "hint" }, hint),
    ];
  }

  #options(moves) {
    return html("div", { class: "options" }, moves.map((move) => this.#button(move.label, move)));
  }

  // Clients should ask a leader, so its buttons stand out.
  #serverRows(moves, leaders) {
    return [...Map.groupBy(moves, (move) => move.label)].map(([label, row]) => {
      const buttons = row.map((move) => {
        const element = this.#button(move.server, move, `${label}: ${move.server}`);
        element.classList.toggle("leader", leaders.includes(move.server));
        return element;
      });
      return html("div", { class: "move-row" }, html("span", {}, SHORTER[label] ?? label), html("div", {}, buttons));
    });
  }

  // After a partition, more than one server may believe that it leads.
  #leaderRows(moves) {
    return [...Map.groupBy(moves, (move) => move.server)].map(([leader, options]) => [
      html("p", { class: "hint" }, `Ask the leader ${leader}:`),
      this.#options(options),
    ]);
  }

  // A message's row has its first move as a button. Its name opens the menu with all its moves.
  #messageRows(frame, moves) {
    return frame.messages.map((message) => {
      const move = moves.find((move) => move.message === message.id);
      const name = [messageIcon(message), html("b", {}, `${message.from} → ${message.to}`), messageName(message)];
      const open = (event) => this.#menu.open({ message: message.id }, event.currentTarget);
      return html(
        "div",
        { class: "move-row message" },
        button(name, open, { class: "quiet", title: message.about, "aria-haspopup": "dialog", "data-key": message.id }),
        move && html("div", {}, this.#button(move.label, move, `${move.label}: ${message.about}`)),
      );
    });
  }
}

// How to get a move that the reader may look for in this group, but will not find.
function advice(group, moves, frame) {
  const offers = (word) => moves.some((move) => move.command.startsWith(word));
  const allVote = (server) => server.role === "leader" && server.config.voters.length === frame.servers.length;
  return {
    client: !offers("propose") && "This run has reached a limit of the playground, so it takes no more writes.",
    server: !offers("snapshot") && "A server can take a snapshot once it has applied new entries.",
    network: "To cut one link, select it or one of its servers.",
    disk: offers("fast") && "A held write waits until you finish it, even during Play.",
    members: frame.servers.some(allVote) && "To add a server, remove one first, or start free play with a spare.",
  }[group];
}

// A few words on what a folded group contains.
function preview(group, frame) {
  return {
    client: "write, read",
    message: `${frame.messages.length || "none"} in flight`,
    timer: "start an election",
    server: "crash, restart, snapshot",
    network: frame.cuts.length ? "some links are cut" : "cut links",
    disk: frame.servers.some((server) => server.writes.length) ? "some writes are held" : "hold a write",
    members: "add, remove, transfer",
  }[group];
}
