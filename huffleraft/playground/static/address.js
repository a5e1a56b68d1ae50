// Keeps the address bar and the run in step, so that reloading and the back button work.

import { readFragment, writeFragment } from "./links.js";

const DELAY_MS = 150; // between two steps' writes, because browsers allow only 100 in 10 seconds

export class Address {
  #run;
  #catalog;
  #timer = null;
  #unwritten = null; // the latest position, until the timer writes it
  #writes = Promise.resolve();
  #visits = 0; // counts the addresses that were opened, so that older work can be dropped

  constructor(run, catalog) {
    this.#run = run;
    this.#catalog = catalog;
    run.onChange((change) => this.#follow(change));
    addEventListener("hashchange", () => this.open());
  }

  // Open the run in the address. If there is none that can run, open the first story.
  async open() {
    const visit = ++this.#visits;
    clearTimeout(this.#timer);
    this.#timer = this.#unwritten = null;
    const link = await readFragment(location.hash, this.#catalog);
    if (visit !== this.#visits) return;

    const run = this.#run;
    const [story] = this.#catalog.stories;
    const first = { story, bug: story.bug, visit: true };
    if (!link.story && !link.script) return run.open({ ...first, problems: link.problems });
    await run.open({ ...link, visit: true });
    if (run.frame || run.busy || !run.notice) return;
    const { text, retry } = run.notice;
    if (await run.open(first)) run.notify(text, retry);
  }

  // Return the full link to the current step.
  async link() {
    return new URL(await writeFragment(this.#run.saved, this.#catalog.version), location.href).href;
  }

  // Another run or a branch gets an entry in the history. A step only updates the current entry.
  #follow(change) {
    if (change === "visit" || change === "status" || !this.#run.frame) return;
    if (change === "move") {
      this.#unwritten = this.#run.saved;
      if (!this.#timer) this.#flush(); // Once the reader has pressed Back, it is too late.
    } else {
      this.#flush();
      this.#write("pushState", this.#run.saved);
    }
  }

  #flush() {
    if (this.#unwritten) this.#write("replaceState", this.#unwritten);
    clearTimeout(this.#timer);
    this.#timer = this.#unwritten && setTimeout(() => this.#flush(), DELAY_MS);
    this.#unwritten = null;
  }

  #write(method, position) {
    const visit = this.#visits;
    const write = async () => {
      const fragment = await writeFragment(position, this.#catalog.version);
      if (visit === this.#visits && fragment !== location.hash) history[method](null, "", fragment);
    };
    this.#writes = this.#writes.then(write, write);
  }
}
