// Starts the page: loads the catalog, creates the panels and redraws them when the run changes.

import { Address } from "./address.js";
import { call, onStatus } from "./backend.js";
import { ClusterView } from "./cluster-view.js";
import { CodePanel } from "./code-panel.js";
import { button, byId, fill, html } from "./dom.js";
import { bindDialogs, bindSharing, bindTheme, linkToBook } from "./header.js";
import { bindKeys } from "./keys.js";
import { committedIn, LogsView } from "./logs-view.js";
import { Menu } from "./menu.js";
import { MovesPanel } from "./moves-panel.js";
import { Narration } from "./narration.js";
import { Picker } from "./picker.js";
import { Run } from "./run.js";
import { ScriptPanel } from "./script-panel.js";
import { showEffects, showInvariants, showRequests, showServers } from "./state-panels.js";
import { Transport } from "./transport.js";

const ANIMATION_MS = 500; // at normal speed
const SLOW_REQUEST_MS = 700; // After this time, the page shows that it is waiting for the engine.

const run = new Run();
let started = false;

// For tests and for the console. `ready` is true when a run is shown and no request is pending.
window.playground = {
  get frames() {
    return run.frames;
  },
  get at() {
    return run.at;
  },
  get ready() {
    return started && !run.busy;
  },
  act: (command) => run.act(command),
};

let shownNotice = null;
let slowTimer = null;

function showStatus() {
  document.body.classList.toggle("busy", run.busy);
  clearTimeout(slowTimer);
  if (run.busy) slowTimer = setTimeout(() => fill(byId("working"), "Running the script…"), SLOW_REQUEST_MS);
  else fill(byId("working"));
  if (run.notice === shownNotice) return;
  const notice = (shownNotice = run.notice);
  fill(
    byId("notice"),
    notice && [
      html("span", {}, notice.text),
      notice.retry && button("Try again", notice.retry),
      button("Dismiss", () => run.notify(null)),
    ],
  );
}

function createPanels(catalog) {
  const transport = new Transport(run);
  const act = (...commands) => run.act(...commands);
  const menu = new Menu(run);
  const cluster = new ClusterView(byId("cluster"), (subject, element) => menu.open(subject, element));
  const logs = new LogsView(byId("logs"));
  const narration = new Narration(run, catalog);
  const picker = new Picker(run, catalog);
  const moves = new MovesPanel(act, menu);
  const panels = [transport, new CodePanel(run, catalog), new ScriptPanel(run, catalog)];
  bindKeys(run, transport);

  let shown = null;
  run.onChange((change) => {
    if (!run.frame) return;
    if (!run.busy) picker.show();
    if (change === "status") return;
    const { frame } = run;
    const previous = shown === run.frames[run.at - 1] ? shown : null;
    shown = frame;
    cluster.duration = ANIMATION_MS / (transport.playing ? transport.speed : 1);
    cluster.show(frame, previous);
    narration.show(!transport.playing || frame.caption !== null);
    moves.show(frame, run.frames[run.at + 1]);
    showInvariants(frame);
    showRequests(frame);
    showEffects(frame, run.story);
    showServers(frame);
    for (const panel of panels) panel.show();
    // This measures the page, so it comes after all other changes.
    logs.show(frame, previous, committedIn(run.frames.slice(0, run.at + 1)));
  });
}

async function start() {
  const catalog = await call({ op: "catalog" }).catch((error) => ({ error }));
  if (catalog.error) {
    byId("title").textContent = "The playground could not start";
    return run.notify(catalog.error.message, () => location.reload());
  }
  createPanels(catalog);
  const address = new Address(run, catalog);
  bindSharing(address);
  await address.open();
  started = true;
}

bindTheme();
bindDialogs();
linkToBook();
for (const jump of document.querySelectorAll(".jump")) {
  jump.onclick = () => {
    byId(jump.dataset.target).scrollIntoView({ block: "start" });
    byId(jump.dataset.target).focus({ preventScroll: true });
  };
}
onStatus((text) => (byId("status").textContent = text ?? ""));
run.onChange(showStatus);
start();
