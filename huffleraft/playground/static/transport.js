// The controls at the bottom of the page: stepping, playing and the timeline.

import { byId, html, termClass, update } from "./dom.js";

const STEP_MS = 850; // at normal speed
const CLOCK_STEP_MS = 550; // Steps that the clock chooses are mostly routine.
const RETRY_MS = 300;
const READING_MS = 40; // for each character of a caption

// Return the term of the newest leader that is running, or 0.
function leaderTerm(frame) {
  return Math.max(0, ...frame.servers.filter((s) => s.up && s.role === "leader").map((s) => s.term));
}

function drawMarks(frames) {
  const percent = (index) => `${(100 * index) / Math.max(1, frames.length - 1)}%`;
  const mark = (look, index, text = "") => {
    const element = html("i", { class: look }, text);
    element.style.left = percent(index);
    return element;
  };
  // Each band reaches to the right end, and the next band covers the rest of it.
  const terms = frames.map(leaderTerm);
  const damaged = frames.findIndex((frame) => frame.damage.length);
  return [
    terms.map((term, i) => term !== terms[i - 1] && mark(`band ${termClass(term)}`, i)),
    frames.map((frame, i) => frame.caption && mark("dot", i)),
    damaged >= 0 && mark("harm", damaged, "!"),
  ];
}

export class Transport {
  #run;
  #timer = null;
  #round = null; // identifies the current period of playing, and is null while paused
  #pressed = false; // whether a mouse button or a finger is down on a panel
  #marked = null; // the frames that the timeline's marks show

  constructor(run) {
    this.#run = run;
    byId("first").onclick = () => this.goTo(0);
    byId("back").onclick = () => this.goTo(run.at - 1);
    byId("forward").onclick = () => this.step();
    byId("skip").onclick = () => this.skip(1);
    byId("play").onclick = () => this.toggle();
    byId("timeline").oninput = (event) => this.goTo(Number(event.target.value));
    run.onChange((change) => ["open", "visit"].includes(change) && this.pause());
    document.querySelector("main").addEventListener("pointerdown", () => {
      this.#pressed = true;
      if (this.playing) run.cancelClockStep();
    });
    for (const type of ["pointerup", "pointercancel", "contextmenu"]) {
      addEventListener(type, () => (this.#pressed = false));
    }
  }

  get playing() {
    return this.#round !== null;
  }

  get speed() {
    return Number(byId("speed").value);
  }

  goTo(index) {
    this.pause();
    this.#run.goTo(index);
  }

  step() {
    this.pause();
    this.#run.forward();
  }

  // Go to the next caption in `direction` (1 or -1), or to that end of the run.
  skip(direction) {
    const { frames } = this.#run;
    let index = this.#run.at + direction;
    while (frames[index] && !frames[index].caption) index += direction;
    this.goTo(index);
  }

  toggle() {
    if (this.playing) return this.pause();
    this.#round = {};
    byId("play").textContent = "Pause";
    this.#play(this.#round);
  }

  pause() {
    clearTimeout(this.#timer);
    if (this.playing) this.#run.cancelClockStep();
    this.#round = null;
    byId("play").textContent = "Play";
  }

  // Playing stops at the end of a story and at new damage. Otherwise the clock keeps it going.
  async #play(round) {
    const run = this.#run;
    // Wait while the reader chooses something, because a step would redraw it.
    if (run.busy || this.#pressed || document.querySelector("dialog[open]")) {
      this.#timer = setTimeout(() => this.#play(round), RETRY_MS);
      return;
    }
    const [byClock, damageBefore] = [run.atEnd, run.frame?.damage.length];
    const failed = !(await run.forward()) && (run.notice !== null || !run.frame);
    if (round !== this.#round) return;
    const storyEnds = run.atEnd && !byClock && run.story !== null;
    if (failed || storyEnds || (byClock && run.frame.damage.length > damageBefore)) return this.pause();
    const delay = byClock ? CLOCK_STEP_MS : STEP_MS + READING_MS * (run.frame.caption?.length ?? 0);
    this.#timer = setTimeout(() => this.#play(round), delay / this.speed);
  }

  show() {
    const { frames, frame, start, at } = this.#run;
    const position = `Step ${at} of ${frames.length - 1}`;
    Object.assign(byId("timeline"), { min: start, max: frames.length - 1, value: at });
    byId("timeline").setAttribute("aria-valuetext", position);
    update(byId("position"), html("b", {}, position), html("span", {}, `clock ${frame.time} ms`));
    // Unlike `disabled`, this leaves the focus on the button.
    for (const id of ["first", "back"]) byId(id).setAttribute("aria-disabled", at === start);
    byId("skip").setAttribute("aria-disabled", this.#run.atEnd);
    if (frames !== this.#marked) update(byId("marks"), drawMarks(frames.slice(start)));
    this.#marked = frames;
  }
}
