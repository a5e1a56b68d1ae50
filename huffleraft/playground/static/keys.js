// The keyboard shortcuts. The help dialog lists them from the same table.

import { byId, fill, html } from "./dom.js";

const NAMES = { ArrowRight: "→", ArrowLeft: "←", " ": "Space" };

// Return true if the focused element has its own use for this key.
function isTaken({ target, key }) {
  if (target.closest("dialog[open], select")) return true;
  if (key === " ") return target.matches("button, summary, input[type=checkbox]");
  const scrollsSideways = target.matches(".source, .rows") && target.scrollWidth > target.clientWidth;
  return key.length > 1 && (scrollsSideways || target.matches("input[type=range]"));
}

export function bindKeys(run, transport) {
  const press = (id) => () => byId(id).click();
  const shortcuts = [
    // Holding the key down stops at the end of the run.
    ["ArrowRight", "One step forward", (event) => (event.repeat && run.atEnd) || transport.step()],
    ["ArrowLeft", "One step back", press("back")],
    [" ", "Play or pause", press("play")],
    ["]", "Next caption", () => transport.skip(1)],
    ["[", "Previous caption", () => transport.skip(-1)],
    ["Home", "First step", press("first")],
    ["End", "Last step", () => transport.goTo(Infinity)],
    ["m", "Go to the list of moves", () => byId("moves").querySelector("summary")?.focus()],
    ["b", "Switch the bug on or off", press("bug-on")],
    ["c", "See the code", press("show-code")],
    ["o", "Open a lesson, a bug or a puzzle", press("open-picker")],
    ["?", "This help", press("open-help")],
  ];
  const actions = new Map(shortcuts.map(([key, , action]) => [key, action]));
  for (let i = 0; i < 9; i++) {
    const server = () => byId("cluster").querySelectorAll(".server")[i];
    actions.set(String(i + 1), () => server()?.dispatchEvent(new MouseEvent("click")));
  }

  const rows = [
    ...shortcuts.map(([key, text]) => [NAMES[key] ?? key, text]),
    ["1 to 9", "The moves of that server and its links"],
    ["Esc", "Close a menu"],
  ];
  fill(byId("keys"), rows.map(([key, text]) => [html("dt", {}, html("kbd", {}, key)), html("dd", {}, text)]));

  addEventListener("keydown", (event) => {
    // Many keyboards need AltGr for the brackets.
    const modified = (event.ctrlKey || event.metaKey || event.altKey) && !event.getModifierState("AltGraph");
    if (modified || event.defaultPrevented || !actions.has(event.key) || isTaken(event)) return;
    event.preventDefault();
    actions.get(event.key)(event);
  });
}
