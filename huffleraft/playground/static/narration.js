// The words around the picture: the story's title and captions, a puzzle's goal, the sentence
// for the step, and the banner that reports damage.

import { culpritButton } from "./code-panel.js";
import { button, byId, fill, html, plural, update } from "./dom.js";
import { LEFT_STORY } from "./run.js";

export const KINDS = { lesson: "Lesson", bug: "Break Raft", puzzle: "Puzzle" };

const OWN_RUN = "Press Play to let the clock run, or choose what happens next. You can go back to any step and try something else.";

const MADE_UP = "Raft assumes that servers do not lie, so this need not be the fault of the core.";

// A spare is a server that starts without a configuration.
function clusterTitle({ servers }) {
  const spares = servers.filter((server) => !server.config.voters.length).length;
  const title = `A cluster of ${plural(servers.length - spares, "server")}`;
  return spares ? `${title} and ${plural(spares, "spare")}` : title;
}

// A dialog that closes gives the focus back to its button, where Space would open it again.
export function showStory() {
  scrollTo(0, 0);
  document.querySelector(".story").focus({ preventScroll: true });
}

export class Narration {
  #run;
  #catalog;
  #hinted = null; // the puzzle whose hint is shown
  #banner = null; // all that the banner depends on, because a screen reader should get it only once

  constructor(run, catalog) {
    this.#run = run;
    this.#catalog = catalog;
  }

  show(announce) {
    const { story, frame, caption } = this.#run;
    const title = story?.title ?? clusterTitle(this.#run.frames[0]);
    document.title = `${title} · Raft playground`;
    byId("title").textContent = title;
    byId("kind").textContent = story ? KINDS[story.kind] : "Free play";
    byId("kind").dataset.kind = story?.kind ?? "";
    const actions = story?.kind === "puzzle" ? this.#puzzleActions() : this.#storyActions();
    update(byId("story-actions"), culpritButton(this.#run), actions);
    update(byId("caption"), story?.kind === "puzzle" ? this.#goal() : html("p", {}, this.#caption()));
    const isOld = story !== null && story.kind !== "puzzle" && caption !== LEFT_STORY && !frame.caption && !this.#atStart;
    byId("caption").classList.toggle("old", isOld);
    byId("sentence").textContent = frame.sentence;
    const setup = this.#run.start ? "The earlier steps set the cluster up. " : "";
    byId("prompt").textContent = `${setup}Press Step or Play to begin.`;
    byId("prompt").hidden = !this.#atStart || story?.kind === "puzzle";
    if (announce) byId("announcer").textContent = `${frame.caption ?? ""} ${frame.sentence}`;
    this.#showBanner();
  }

  get #atStart() {
    return this.#run.at === this.#run.start;
  }

  // A caption stays until the next one.
  #caption() {
    const { story, isStory, frame, caption, comment } = this.#run;
    if (!story) return caption ?? comment ?? OWN_RUN;
    if (this.#atStart) return [story.summary, frame.caption].filter(Boolean).join(" ");
    return caption ?? (isStory ? story.summary : LEFT_STORY);
  }

  #goal() {
    const { story, bug, caption } = this.#run;
    const line = (label, text) => html("p", { class: "aside" }, html("b", {}, `${label} `), text);
    return [
      html("p", {}, html("b", {}, "Goal: "), story.goal),
      bug !== story.bug && line("The puzzle's bug is off.", "Switch it on again to reach the goal."),
      this.#hinted === story ? line("Hint:", story.hint) : line("", caption ?? story.summary),
    ];
  }

  #storyActions() {
    const run = this.#run;
    const { story, isStory, left } = run;
    if (!isStory && (story || left)) {
      const label = left ? "Back to the earlier run" : "Back to the story";
      return button(label, () => run.goBackToBranch(), { "data-key": "return" });
    }
    return story && run.atEnd && this.#nextStory();
  }

  #nextStory() {
    const { stories } = this.#catalog;
    const story = stories[stories.indexOf(this.#run.story) + 1];
    const open = () => this.#run.open({ story, bug: story.bug });
    return story && button(story.kind === "puzzle" ? "Next puzzle" : "Next story", open, { title: story.title, "data-key": "next" });
  }

  #puzzleActions() {
    const run = this.#run;
    const { story } = run;
    const toggleHint = () => {
      this.#hinted = this.#hinted === story ? null : story;
      this.show(false);
      if (this.#hinted) byId("announcer").textContent = story.hint;
    };
    const restart = () => run.open({ story, bug: story.bug });
    const solve = async () => {
      this.#hinted = null; // The solution's captions take the place of the hint.
      if (!(await restart())) return;
      const script = [...story.script, ...story.solution];
      if (await run.open({ story, script, bug: story.bug, at: run.at + 1 })) byId("forward").focus();
    };
    return [
      story.hint && button("Hint", toggleHint, { "data-key": "hint", "aria-pressed": String(this.#hinted === story) }),
      button("Show the solution", solve, { "data-key": "solution" }),
      !run.isStory && button("Start again", restart, { "data-key": "restart" }),
      run.frame.solved && this.#nextStory(),
    ];
  }

  #showBanner() {
    const run = this.#run;
    const { story, frame, bug, isStory } = run;
    const rerun = (label, id) => button(label, () => run.setBug(id));
    let [look, heading, lines, action] = ["", "", [], null];
    if (frame.damage.length) {
      look = frame.solved ? "solved" : "harm";
      heading = frame.lost_committed ? "A committed entry is lost" : "Raft is broken";
      if (frame.has_made_up_message) heading = "Damage after a made-up message";
      if (frame.solved) heading = "Solved: a committed entry is lost";
      if (frame.near_miss) heading += ", but the puzzle is not solved";
      lines = [frame.near_miss, ...frame.damage, frame.has_made_up_message && MADE_UP].filter(Boolean);
      action = bug && rerun("Run it without the bug", null);
    } else if (story?.kind === "bug" && isStory && !bug && run.atEnd) {
      [look, heading, lines] = ["safe", "No damage", ["This is the same script on the real core."]];
      action = rerun("Run it with the bug", story.bug);
    }
    const content = JSON.stringify([heading, lines, bug, story?.bug]);
    if (content === this.#banner) return;
    this.#banner = content;
    byId("damage").className = `banner ${look}`;
    document.body.classList.toggle("damaged", frame.damage.length > 0);
    fill(
      byId("damage"),
      heading && [
        html("div", { class: "card-head" }, html("strong", {}, heading), action),
        html("ul", {}, lines.map((line) => html("li", {}, line))),
      ],
    );
  }
}
