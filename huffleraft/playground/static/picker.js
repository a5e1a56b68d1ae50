// The dialog in which the reader chooses a story or an empty cluster, and the switch for bugs.

import { button, byId, fill, html } from "./dom.js";
import { showStory } from "./narration.js";

// The sections for the stories that are not figures of the book.
const SECTIONS = [
  ["lesson", "Start here", "Watch Raft work, one step at a time."],
  ["bug", "More bugs", "See what one bug in the real code does."],
  ["puzzle", "Puzzles", "The bug is on. Can you lose a committed entry?"],
];

// A spare server belongs to no cluster until the reader adds it as a member.
function emptyCluster(voters, spares) {
  const ids = Array.from({ length: voters + spares }, (_, i) => `n${i + 1}`);
  if (ids.length > voters) ids.splice(voters, 0, "spare");
  return [`cluster ${ids.join(" ")} batch 8`];
}

export class Picker {
  #run;
  #story = null; // the story that was shown last

  constructor(run, catalog) {
    this.#run = run;
    const inBook = new Set(catalog.chapters.flatMap(({ figures }) => figures.map(({ story }) => story)));
    const [start, ...others] = SECTIONS.map(([kind, title, about]) => {
      const stories = catalog.stories.filter((story) => story.kind === kind && !inBook.has(story.id));
      return stories.length > 0 && this.#section(title, about, "choices", stories.map((story) => this.#choice(story)));
    });
    const chapters = catalog.chapters.map(({ title, figures }) => {
      const choices = figures.map(({ story, bug }) => this.#choice(catalog.stories.find(({ id }) => id === story), bug));
      return this.#section(title, null, "choices", choices);
    });
    const sections = [start, ...chapters, ...others];
    const index = html("nav", { "aria-label": "Sections" }, sections.map((section) =>
      section && button(section.ariaLabel, () => section.querySelector("button").focus(), { class: "quiet" })));
    fill(byId("stories"), index, this.#freePlay(), sections);
    byId("open-picker").onclick = () => byId("picker").showModal();

    const options = catalog.bugs.map(({ id, title }) => html("option", { value: id }, title));
    fill(byId("bug"), html("option", { value: "" }, "None: the real core"), options);
    byId("bug").onchange = () => run.setBug(byId("bug").value || null);
    byId("bug-on").onchange = () => run.setBug(byId("bug-on").checked ? byId("bug").value : null);
  }

  // The list keeps its bug while the switch is off, so that the reader can compare the two runs.
  show() {
    const { bug, needs, story, edited } = this.#run;
    const kept = edited && story === this.#story && byId("bug").value;
    this.#story = story;
    byId("bug").value = bug ?? needs ?? (kept || story?.bug) ?? "";
    byId("bug-on").checked = bug !== null;
    byId("bug-on").disabled = !byId("bug").value;
    for (const choice of byId("stories").querySelectorAll("[data-story]")) {
      choice.setAttribute("aria-current", choice.dataset.story === story?.id);
    }
  }

  #open(options) {
    byId("picker").close();
    showStory();
    this.#run.open(options);
  }

  #section(title, about, look, children) {
    return html(
      "section",
      { "aria-label": title },
      html("h3", {}, title),
      about && html("p", { class: "hint" }, about),
      html("div", { class: look }, children),
    );
  }

  #choice(story, bug = story.bug) {
    const { title } = story;
    const about = bug === story.bug ? story.summary : "The same run, with the bug switched off.";
    const label = [html("b", {}, title), html("span", {}, about)];
    const attributes = { "data-story": story.id, "aria-label": title, "aria-description": about };
    return button(label, () => this.#open({ story, bug }), attributes);
  }

  #freePlay() {
    const spares = html("input", { type: "checkbox" });
    const sizes = [3, 4, 5, 6, 7].map((size) =>
      button(`${size} servers`, () => this.#open({ script: emptyCluster(size, spares.checked ? 1 : 0) })),
    );
    const option = html("label", { title: "A server that you can add as a member later." }, spares, "and a spare");
    return this.#section("Free play", "Start without a leader.", "sizes", [sizes, option]);
  }
}
