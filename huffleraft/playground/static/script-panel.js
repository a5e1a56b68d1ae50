// Shows the run as a script, and lets the reader edit it, paste another one or download it.

import { call } from "./backend.js";
import { byId, html, update } from "./dom.js";
import { readText, writeText } from "./links.js";
import { showStory } from "./narration.js";

export class ScriptPanel {
  #run;
  #catalog;
  #frames = null; // the frames that the list shows
  #keptFor = null; // the frames that were shown when the editor's text failed to run

  constructor(run, catalog) {
    this.#run = run;
    this.#catalog = catalog;
    byId("edit-script").onclick = () => this.edit();
    byId("run-script").onclick = () => this.#runText(byId("script-text").value);
    byId("download").onclick = () => this.#download();
    byId("script").onclick = (event) => {
      const index = [...byId("script").children].indexOf(event.target.closest("li"));
      if (index >= 0) run.goTo(index);
    };
  }

  show() {
    const { frames, start, at } = this.#run;
    const list = byId("script");
    const line = (frame, i) => html("li", { value: i, class: i < start && "setup" }, frame.command);
    if (frames !== this.#frames) update(list, frames.map(line));
    this.#frames = frames;
    list.querySelector("[aria-current]")?.removeAttribute("aria-current");
    list.children[at].setAttribute("aria-current", "step");
    list.scrollTop = list.children[at].offsetTop - list.clientHeight / 2;
  }

  // A text that could not run exists nowhere else, so it stays until the run changes.
  edit() {
    if (this.#keptFor !== this.#run.frames || !byId("script-text").value.trim()) {
      const lines = this.#run.frame ? writeText(this.#run.saved) : [];
      byId("script-text").value = lines.map((line) => `${line}\n`).join("");
      byId("script-problem").textContent = "";
    }
    byId("editor").showModal();
  }

  // The editor stays open if a line could not run, so that the reader can correct it.
  async #runText(text) {
    const run = this.#run;
    const isShown = await run.open({ ...readText(text, this.#catalog, run.bug), at: Infinity });
    this.#keptFor = isShown ? null : run.frames;
    if (isShown && (!run.stopsEarly || run.needs)) {
      byId("editor").close();
      return showStory();
    }
    byId("script-problem").textContent = run.notice?.text ?? "";
    if (!isShown) run.notify(null);
  }

  async #download() {
    const run = this.#run;
    const { text, error } = await call({ op: "export", script: writeText(run.saved) }).catch((error) => ({ error }));
    if (error) return run.notify(`The script could not be saved: ${error.message}`);
    const href = URL.createObjectURL(new Blob([text], { type: "text/plain" }));
    html("a", { href, download: `${run.story?.id ?? "playground"}.txt` }).click();
    URL.revokeObjectURL(href);
  }
}
