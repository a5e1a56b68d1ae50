// Shows the functions of the core that ran in the current step, one tab for each.

import { call } from "./backend.js";
import { button, byId, fill, html } from "./dom.js";

const DELAY_MS = 120; // The code is not requested for steps that the reader only passes.
const KEYWORDS = "and|assert|case|def|elif|else|for|if|in|is|lambda|match|not|or|raise|return|while|None|True|False";
const TOKENS = new RegExp(`("[^"]*"|#.*$|\\b(?:${KEYWORDS})\\b)`);

function highlight(line) {
  return line.split(TOKENS).map((part, i) => {
    if (i % 2 === 0) return part;
    return html("span", { class: { "#": "comment", '"': "string" }[part[0]] ?? "keyword" }, part);
  });
}

function drawLine(look, number, flag, code) {
  return html(
    "div",
    { class: `line ${look}` },
    html("span", { class: "number" }, number),
    html("span", { class: "flag" }, flag),
    html("code", {}, code),
  );
}

function drawLines({ lines, first_line: first, ran, patched, removed }) {
  let inDocstring = false;
  return lines.map((text, i) => {
    const quotes = text.split('"""').length - 1;
    const isProse = inDocstring || quotes > 0;
    if (quotes % 2) inDocstring = !inDocstring;
    const [didRun, isBug] = [ran.includes(first + i), patched.includes(first + i)];
    const code = isProse ? html("span", { class: "comment" }, text) : highlight(text);
    return [
      // The correct lines that the bug has replaced come just before the bug.
      first + i === patched[0] && removed.map((line) => drawLine("removed", "", "was", highlight(line))),
      isBug
        ? drawLine("patched", first + i, didRun ? "bug ▸" : "bug", code)
        : drawLine(didRun ? "ran" : "", first + i, didRun && "▸", code),
    ];
  });
}

// Return a button that shows the code of the step in which the bug caused the damage, if any.
export function culpritButton(run) {
  const { culprit } = run;
  const show = () => {
    run.goTo(culprit);
    byId("show-code").click();
    revealBug();
  };
  return culprit !== null && button("See the line that was wrong", show, { "data-key": "culprit" });
}

// Scroll to the line with the bug, if the reader has come to see the code.
function revealBug() {
  const isWatched = document.activeElement === byId("code-card") && byId("code").ariaBusy === "false";
  if (isWatched) byId("code").querySelector(".patched")?.scrollIntoView({ block: "center", inline: "start" });
}

export class CodePanel {
  #run;
  #catalog;
  #timer = null;
  #frame = null; // the frame whose code is shown, or is about to be

  constructor(run, catalog) {
    this.#run = run;
    this.#catalog = catalog;
  }

  show() {
    const { frame, source, at } = this.#run;
    if (frame === this.#frame) return;
    this.#frame = frame;
    clearTimeout(this.#timer);
    byId("code").setAttribute("aria-busy", "true");
    this.#timer = setTimeout(() => this.#load(frame, { op: "code", ...source, frame: at }), DELAY_MS);
  }

  async #load(frame, request) {
    const response = await call(request).catch((error) => ({ error }));
    if (frame !== this.#frame) return;
    byId("code").setAttribute("aria-busy", "false");
    if (response.functions?.length) {
      this.#draw(response.functions, 0);
      return frame.bug_acted && revealBug();
    }
    const text = response.error
      ? `The code could not be loaded: ${response.error.message}`
      : "No code of the core acted in this step. Deliver a message or let a timer expire to see some.";
    fill(byId("code"), this.#pointToCulprit(), html("p", { class: "hint" }, text));
  }

  #pointToCulprit() {
    const { culprit, at } = this.#run;
    if (culprit === null || culprit === at) return null;
    return html("p", { class: "bug-note" }, `The bug caused this damage in step ${culprit}. `, culpritButton(this.#run));
  }

  #draw(functions, selected) {
    const shown = functions[selected];
    const select = (index) => {
      this.#draw(functions, (index + functions.length) % functions.length);
      byId("code").querySelector("[aria-selected=true]").focus();
    };
    const onkeydown = (event) => {
      const direction = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
      if (!direction) return;
      event.preventDefault();
      select(selected + direction);
    };
    const tabs = functions.map(({ name, patched }, i) =>
      button([name, patched.length > 0 && html("span", { class: "flag" }, "bug")], () => select(i), {
        role: "tab",
        "aria-selected": String(i === selected),
        tabindex: i === selected ? 0 : -1,
      }),
    );
    const bug = shown.patched.length > 0 && this.#catalog.bugs.find(({ id }) => id === this.#run.bug);
    const key = ` · ▸ marks the lines that ran${shown.removed.length ? ", and “was” the correct lines that the bug replaces" : ""}.`;
    const rules = shown.rules.map(({ id, text }) => [html("dt", {}, id), html("dd", {}, text)]);
    fill(
      byId("code"),
      this.#pointToCulprit(),
      html("div", { role: "tablist", "aria-label": "Functions", onkeydown }, tabs),
      html(
        "div",
        { role: "tabpanel", "aria-label": shown.name },
        html("p", { class: "hint" }, html("code", {}, shown.file), key),
        bug && html("p", { class: "bug-note" }, html("b", {}, `Bug ${bug.id}: ${bug.title}. `), bug.summary),
        html("div", { class: "source", tabindex: 0, role: "group", "aria-label": "Source" }, html("div", {}, drawLines(shown))),
        rules.length > 0 && [html("h3", {}, "The rules that this function implements"), html("dl", { class: "rules" }, rules)],
      ),
    );
  }
}
