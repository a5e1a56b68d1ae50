// The panels that only report on a frame: the invariants, the client requests, the effects and the servers.

import { byId, html, plural, termClass, update } from "./dom.js";
import { configurationText, roleName } from "./words.js";

const OUTCOMES = { pending: "… waiting", ok: "✓ done", refused: "✕ refused", unknown: "? unknown" };

// The first screen has a summary and the broken invariants. The full list is further down.
export function showInvariants({ invariants }) {
  const broken = invariants.filter(({ holds }) => !holds);
  const verdict = broken.length
    ? `✕ ${plural(broken.length, "invariant is", "invariants are")} broken`
    : `✓ All ${invariants.length} invariants hold`;
  byId("safety").textContent = verdict;
  byId("safety").className = broken.length ? "broken" : "holds";
  update(byId("broken"), broken.map(({ name, about }) => html("li", { title: about }, name)));
  const rows = invariants.map(({ name, about, holds, detail }) =>
    html(
      "li",
      { class: holds ? "holds" : "broken" },
      html("i", { role: "img", "aria-label": holds ? "Holds:" : "Broken:" }, holds ? "✓" : "✕"),
      html("div", {}, html("b", {}, name), html("p", { class: "hint" }, about), !holds && html("p", {}, detail)),
    ),
  );
  update(byId("invariants"), rows);
}

// The newest request comes first.
export function showRequests(frame) {
  const rows = frame.requests.toReversed().map((request) =>
    html(
      "li",
      {},
      html("span", { class: `outcome ${request.state}` }, OUTCOMES[request.state]),
      html("span", {}, html("b", {}, request.label), ` at ${request.server} `, request.state !== "pending" && html("span", { class: "hint" }, request.text)),
    ),
  );
  update(byId("requests"), rows.length > 0 && [html("h3", {}, "Client requests"), html("ul", { tabindex: 0, "data-key": "list" }, rows)]);
}

// A story tells its steps in words. Any other script may be a counterexample, which is about effects.
export function showEffects({ calls }, story) {
  const rows = calls.map(({ server, event, effects }) => {
    const lines = effects.length ? effects.map((effect) => html("code", {}, effect)) : ["no effects"];
    return html("li", {}, html("b", {}, `${server}: `), html("code", {}, event), html("ul", {}, lines.map((line) => html("li", {}, line))));
  });
  const list = html("ul", { tabindex: 0, "data-key": "effects" }, rows);
  update(byId("effects"), !story && rows.length > 0 && [html("h3", {}, "Effects of this step"), list]);
}

function drawTimer({ name, remaining, total }) {
  const bar = html("i");
  bar.style.width = `${Math.max(0, Math.min(100, (100 * remaining) / (total || 1)))}%`;
  return html("div", { class: "countdown" }, html("span", {}, name), html("span", { class: "gauge" }, bar), `${remaining} ms`);
}

const voteText = ({ term, voted_for: id }) => `term ${term}, ${id ? `voted for ${id}` : "no vote"}`;

// Return the facts about a server, as a description list.
export function serverFacts(server) {
  const writes = server.writes.length ? `; ${plural(server.writes.length, "write")} in flight` : "";
  const progress = server.progress.map(({ peer, match, next }) => html("div", {}, `${peer}: match ${match}, next ${next}`));
  const facts = [
    ["Halted", server.halted],
    ["Memory", server.up && voteText(server)],
    ["Disk", `${voteText(server.disk)}${server.slow_disk ? "; holds its writes" : ""}${writes}`],
    ["Log", server.up && `commit ${server.commit}, applied ${server.applied}`],
    ["State", server.up && server.value],
    ["Members", configurationText(server.config)],
    ["Votes", server.role.endsWith("candidate") && server.votes.join(" ")],
    ["Peers", progress.length > 0 && progress],
    ["Timers", server.timers.length > 0 && server.timers.map(drawTimer)],
  ];
  const rows = facts.filter(([, value]) => value).map(([name, value]) => [html("dt", {}, name), html("dd", {}, value)]);
  return html("dl", { class: `facts ${termClass(server.term)}` }, rows);
}

export function showServers(frame) {
  const blocks = frame.servers.map((server) =>
    html("div", {}, html("h3", {}, server.id, " ", html("span", { class: "hint" }, roleName(server))), serverFacts(server)),
  );
  update(byId("servers"), blocks);
}
